using System.Globalization;
using Granary.Nemesis.Tests.Faults;

namespace Granary.Nemesis.Tests.Scenarios;

/// <summary>The cluster, settings, load and faults of one run. <see cref="Swarm"/> draws them from a seed.</summary>
/// <param name="Voters">Includes a witness. On PostgreSQL, every member is a voter.</param>
internal sealed record Scenario(int Seed, Engine Engine, int Voters)
{
    /// <summary>How much history auto-compaction keeps.</summary>
    public static readonly TimeSpan Retention = TimeSpan.FromSeconds(8);

    public int ReadReplicas { get; init; }

    /// <summary>The named stores, which each get the whole load. If there are none, the default store gets it.</summary>
    public IReadOnlyList<string> Stores { get; init; } = [];

    public bool HasStores => Stores.Count > 0;

    /// <summary>The size of the values that one revocation deletes just before the calls and the faults start.</summary>
    public long HugeRevisionBytes { get; init; }

    public bool HasHugeRevision => HugeRevisionBytes > 0;

    public IReadOnlySet<Feature> Features { get; init; } = new HashSet<Feature>();

    public int MaxValueBytes { get; init; } = 100;

    /// <summary>The steps of the run. The faults of one step overlap.</summary>
    public IReadOnlyList<PlannedFault[]> Plan { get; init; } = [];

    /// <summary>The voters that have a replica.</summary>
    public int FullVoters => Has(Feature.Witness) ? Voters - 1 : Voters;

    /// <summary>How many voters the cluster can do without.</summary>
    public int SpareVoters => Engine == Engine.Postgres ? Voters - 1 : (Voters - 1) / 2;

    /// <summary>The size of the values that are overwritten steadily, which is enough for the store to use blob files.</summary>
    public long OverwrittenBytes => Has(Feature.SteadyOverwrites) ? 48 << 20 : 0;

    /// <summary>The history at which the load waits for a compaction.</summary>
    public long HistoryBytes => Math.Max(OverwrittenBytes / 4, (2 << 20) + (4L * MaxValueBytes));

    /// <summary>The size within which the load keeps the data and its history. Nine keys can have values of the largest size.</summary>
    public long MaxStoreBytes => HugeRevisionBytes + OverwrittenBytes + (9L * MaxValueBytes) + (1 << 20) + HistoryBytes;

    /// <summary>The quota. A tight one leaves a margin for writes that the load has not yet accounted for.</summary>
    public long QuotaBytes => Has(Feature.TightQuota) ? MaxStoreBytes + (MaxStoreBytes / 20) + (1 << 20) : 2L << 30;

    public bool Has(Feature feature) => Features.Contains(feature);

    public bool Has(Fault fault) => Plan.SelectMany(static step => step).Any(planned => planned.Fault == fault);

    /// <summary>A generator for one part of the run, which is independent of the other parts' and of neighboring seeds'.</summary>
    public Random RandomOf(int part) => Swarm.RandomOf(Seed, part);

    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"seed {Seed}: {Engine}, {Voters} voters, {ReadReplicas} read replicas, values up to {MaxValueBytes} bytes; " +
        $"{(HasStores ? "named stores; " : "")}{(HasHugeRevision ? "a huge revision; " : "")}" +
        $"{string.Join(", ", Features.Order())}; {string.Join(", ", Plan.Select(static step => string.Join(" + ", step)))}");
}

internal enum Engine
{
    Embedded,
    Raft,
    Postgres,
}

/// <param name="Duration">How long the fault lasts, if it is one that lasts.</param>
internal sealed record PlannedFault(Fault Fault, TimeSpan Duration)
{
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Fault} {Duration.TotalSeconds:F1} s");
}
