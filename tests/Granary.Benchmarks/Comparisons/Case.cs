using Granary.Benchmarks.Load;

namespace Granary.Benchmarks.Comparisons;

/// <summary>One workload of the comparison. Its targets are ratios: a minimum for the throughput, and maximums for the others.</summary>
internal sealed record Case(string Title, Workload Workload, int Clients)
{
    private const int Objects = 20_000;

    public static Case ApiServer { get; } =
        new("Kubernetes, recorded objects, 100 clients", Workload.ApiServer, 100) { RateTarget = 1.8, P99Target = 1 };

    public static IReadOnlyList<Case> All { get; } =
    [
        ApiServer,
        new("Kubernetes, recorded objects, no pages", Workload.ApiServerWithoutPages, 100) { RateTarget = 2 },
        new("Kubernetes, recorded objects, mutual TLS", Workload.ApiServer, 100) { Tls = TlsMode.Mutual, RateTarget = 1.5 },
        new("Kubernetes, recorded objects, mutual TLS, etcd's HTTP on another port", Workload.ApiServer, 100)
        {
            Tls = TlsMode.MutualWithSeparateHttp,
            RateTarget = 1.5,
        },
        new("Kubernetes, 4 KB, 100 clients", Workload.Kubernetes, 100) { ObjectBytes = 4096, RateTarget = 1.5, CpuTarget = 0.6 },
        new("Kubernetes, 16 KB, 100 clients", Workload.Kubernetes, 100) { ObjectBytes = 16_384, RateTarget = 1.25 },
        new("put, 4 KB, 100 clients", Workload.Put, 100) { ObjectBytes = 4096, RateTarget = 1.6 },
        new("page of 500 keys, 4 KB, 10 clients", Workload.Page, 10) { ObjectBytes = 4096, RateTarget = 1.5 },
        new("put, 1 client", Workload.Put, 1) { RateTarget = 1 },
        new("put, 100 clients", Workload.Put, 100) { RateTarget = 1.6, P99Target = 0.8, CpuTarget = 0.5, RssTarget = 1.2 },
        new("put, 1000 clients", Workload.Put, 1000) { RateTarget = 1.6, P99Target = 0.8, CpuTarget = 0.5 },
        new("range of one key, linearizable, 100 clients", Workload.Range, 100) { RateTarget = 1.5, CpuTarget = 0.5 },
        new("mixed: 80 % range, 20 % put, 100 clients", Workload.Mixed, 100),
        new("txn: put if unchanged, else range, 100 clients", Workload.Txn, 100),
        new("txn of 8 puts, 100 clients", Workload.TxnOfPuts, 100) { RateTarget = 2 },
        new("page of 500 of 100,000 keys, 10 clients", Workload.Page, 10),
        new("list of 10,000 of 100,000 keys, 4 clients", Workload.List, 4) { RateTarget = 1.5 },
        new("Kubernetes-shaped, 100 clients", Workload.Kubernetes, 100) { RateTarget = 2, P99Target = 0.7 },
    ];

    /// <summary>
    /// The size of 20,000 values, which are overwritten before the first round and compacted before each; null for the small values.
    /// </summary>
    public int? ObjectBytes { get; init; }

    public TlsMode Tls { get; init; }

    public bool IsRecorded => Workload is Workload.ApiServer or Workload.ApiServerWithoutPages;

    public double? RateTarget { get; init; }

    public double? P99Target { get; init; }

    public double? CpuTarget { get; init; }

    public double? RssTarget { get; init; }

    /// <summary>The cases whose title starts with the given text.</summary>
    public static IReadOnlyList<Case> Beginning(string title) => [.. All.Where(one => one.Title.StartsWith(title, StringComparison.Ordinal))];

    public KeySpace NewKeys() => IsRecorded ? KeySpace.OfKubernetes(Objects)
        : ObjectBytes is { } bytes ? new KeySpace(Objects, keyBytes: 64, bytes, seed: 1)
        : Comparison.KeySpace(Comparison.Keys);

    /// <summary>Ten clients share a connection, as in etcd's own published runs.</summary>
    public int Connections => Math.Max(1, Clients / 10);
}
