using System.Net.Http.Headers;
using System.Net.Http.Json;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Runs a real kube-apiserver on each store, over mutual TLS, and updates pods and node leases at a fixed rate.</summary>
internal sealed class ApiServerComparison(int rounds, TimeSpan duration, int members, Report report)
{
    private const int Pods = 1000;
    private const int Nodes = 500;

    // Half of them renew each node's lease every ten seconds, as a kubelet does.
    private const int UpdatesPerSecond = 100;

    // The API server adds about 2 KB to a pod, which then has the median size of the recording.
    private const int AnnotationBytes = 4000;

    private const string PodsPath = "/api/v1/namespaces/kube-public/pods";
    private const string LeasesPath = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";

    private static readonly MediaTypeHeaderValue MergePatch = new("application/merge-patch+json");

    public async Task Run(CancellationToken cancellationToken)
    {
        var title = $"kube-apiserver, {UpdatesPerSecond} updates per second for {duration.TotalSeconds} s, members: {members}";
        var results = await Rounds<Result>.Run(rounds, title, product => Measure(product, cancellationToken));
        var table = report.Table(title);
        results.Row(table, "store's CPU, % of a core", "F1", Better.Less, static result => result.CpuPercent, isPrincipal: true);
        results.Row(table, "store's anonymous memory, MB", "F0", Better.Less, static result => result.AnonymousMegabytes);
        results.Row(table, "store's highest RSS, MB", "F0", Better.Less, static result => result.RssMegabytes);
        results.Row(table, "disk writes, MB/s", "F2", Better.Less, static result => result.WrittenMegabytesPerSecond);
        results.Row(table, "API's p50, ms", "F1", Better.Less, static result => result.Latency.P50);
        results.Row(table, "API's p99, ms", "F1", Better.Less, static result => result.Latency.P99, isPrincipal: true);
        var (other, ours) = results.Other.Zip(results.Ours).MaxBy(static round => round.Second.Latency.P99 / round.First.Latency.P99);
        table.Row("— in the round with the highest ratio", "F1", Better.Less, other.Latency.P99, ours.Latency.P99);

        // The updates do not wait for responses, so other load on the machine looks like a stall of the store.
        table.Row("— CPU used outside the store in that round, %", "F0", Better.Neither, other.OtherCpuPercent, ours.OtherCpuPercent);
    }

    private static async Task Create(HttpClient api, CancellationToken cancellationToken)
    {
        var options = new ParallelOptions { MaxDegreeOfParallelism = 8, CancellationToken = cancellationToken };
        await Parallel.ForAsync(0, Pods, options, async (number, token) =>
        {
            var annotation = Convert.ToHexString(KubernetesObjects.Value(0, new Random(number)).Span[..(AnnotationBytes / 2)]);
            var pod = new
            {
                metadata = new { name = $"pod-{number}", annotations = new { configuration = annotation } },
                spec = new { containers = new[] { new { name = "main", image = "application" } } },
            };
            await Send(api.PostAsJsonAsync(PodsPath, pod, token), token);
        });
        await Parallel.ForAsync(0, Nodes, options, async (number, token) =>
            await Send(api.PostAsJsonAsync(LeasesPath, new { metadata = new { name = $"node-{number}" } }, token), token));
    }

    private static Task Update(HttpClient api, int number, CancellationToken cancellationToken)
    {
        var now = $"{DateTime.UtcNow:yyyy-MM-ddTHH:mm:ss.ffffff}Z";
        var (path, patch) = number % 2 == 0
            ? ($"{PodsPath}/pod-{number / 2 % Pods}/status", JsonContent.Create(new { status = new { message = now } }, MergePatch))
            : ($"{LeasesPath}/node-{number / 2 % Nodes}", JsonContent.Create(new { spec = new { renewTime = now } }, MergePatch));
        return Send(api.PatchAsync(new Uri(path, UriKind.Relative), patch, cancellationToken), cancellationToken);
    }

    private static async Task Send(Task<HttpResponseMessage> request, CancellationToken cancellationToken)
    {
        using var response = await request;
        if (!response.IsSuccessStatusCode)
        {
            var reason = await response.Content.ReadAsStringAsync(cancellationToken);
            throw new InvalidOperationException($"The API server has failed: {reason}");
        }
    }

    private async Task<Result> Measure(Product product, CancellationToken cancellationToken)
    {
        if (members == 1)
        {
            await using var server = Server.NotStarted(product);
            return await Measure([server], cancellationToken);
        }

        await using var group = new RaftGroup(product);
        return await Measure(group.Prepare(members), cancellationToken);
    }

    // The figures are totals of all members.
    private async Task<Result> Measure(IReadOnlyList<Server> store, CancellationToken cancellationToken)
    {
        var authority = new Authority(store[0].Home, "authority");
        var ports = store.Select(server => MutualTls.AddTo(server, separatesHttp: true, authority)).ToList();
        await Task.WhenAll(store.Select(server => server.StartAgain(cancellationToken)));
        var (certificate, key) = ports[0].Credentials.Client!.Value;
        var endpoints = ports.Select(static port => port.Endpoint.GetLeftPart(UriPartial.Authority));
        string[] flags =
        [
            $"--etcd-servers={string.Join(',', endpoints)}", $"--etcd-cafile={authority.CertificateFile}",
            $"--etcd-certfile={certificate}", $"--etcd-keyfile={key}",

            // Each compaction removes the history before the previous one, so the default of five minutes removes none in ten.
            "--etcd-compaction-interval=2m",

            // No controller creates the pods' service account.
            "--disable-admission-plugins=ServiceAccount",
        ];
        await using var kubernetes = await ControlPlane.Start(flags, cancellationToken, isApiOnly: true);
        await Create(kubernetes.Http, cancellationToken);

        var written = await ServerDisk.MachineWrittenMegabytes(cancellationToken);
        var cpu = CpuSeconds();
        var machine = MachineSample.Now();
        var api = kubernetes.Http;
        var latency = await OpenLoop.Run(
            UpdatesPerSecond, elapsed => elapsed < duration, number => Update(api, number, cancellationToken), cancellationToken);
        var used = TimeSpan.FromSeconds(CpuSeconds() - cpu);
        return new Result(
            100 * used / duration,
            100 * MachineSample.Now().ShareOfOthers(machine, used),
            store.Sum(static server => ProcessSample.AnonymousMegabytes(server.ProcessId)),
            store.Sum(static server => ProcessSample.PeakRssMegabytes(server.ProcessId)),
            (await ServerDisk.MachineWrittenMegabytes(cancellationToken) - written) / duration.TotalSeconds,
            latency);

        double CpuSeconds() => store.Sum(static server => ProcessSample.Of(server.ProcessId).Cpu.TotalSeconds);
    }

    private sealed record Result(
        double CpuPercent,
        double OtherCpuPercent,
        double AnonymousMegabytes,
        double RssMegabytes,
        double WrittenMegabytesPerSecond,
        Percentiles Latency);
}
