using System.Security.Cryptography;
using Granary.Nemesis.Tests.Faults;
using static Granary.Nemesis.Tests.Scenarios.Feature;

namespace Granary.Nemesis.Tests.Scenarios;

/// <summary>Draws a whole scenario from a seed.</summary>
/// <remarks>
/// This is swarm testing. A run with every feature and every fault would spend little time on any one combination, and some suppress
/// others: a kill ends a half-open connection, and restarts every lease. So each run gets a small random subset, and repeats its faults.
/// </remarks>
internal static class Swarm
{
    private static readonly TimeSpan PlanDuration = TimeSpan.FromSeconds(20);

    // The usual time for repairing the cluster after a step.
    private static readonly TimeSpan RepairDuration = TimeSpan.FromSeconds(2);

    public static Scenario Draw(int seed)
    {
        var random = RandomOf(seed, part: 0);
        var engine = Pick(random, Engine.Embedded, Engine.Postgres, Engine.Postgres, Engine.Raft, Engine.Raft, Engine.Raft, Engine.Raft);
        var scenario = new Scenario(seed, engine, Voters: engine == Engine.Embedded ? 1 : Pick(random, 1, 3, 3, 3, 3, 5))
        {
            ReadReplicas = engine == Engine.Raft ? Pick(random, 0, 0, 0, 1, 1, 2) : 0,
            MaxValueBytes = Pick(random, 100, 4_000, 100_000, 1_000_000, 1_000_000),
        };
        return DrawRest(scenario, random);
    }

    /// <summary>Draws three named stores on four to six members, with each of their own faults among the others.</summary>
    public static Scenario DrawWithStores(int seed)
    {
        var random = RandomOf(seed, part: 5);
        var voters = Pick(random, 3, 3, 3, 5);
        var cluster = new Scenario(seed, Engine.Raft, voters)
        {
            Stores = ["red", "green", "blue"],
            ReadReplicas = voters == 3 ? Pick(random, 1, 1, 2) : Pick(random, 0, 1),
            MaxValueBytes = Pick(random, 100, 4_000, 100_000, 1_000_000),
        };
        var scenario = DrawRest(cluster, random);
        var plan = scenario.Plan.ToList();
        foreach (var fault in (Fault[])[Fault.ReplicaMoved, Fault.MemberLost, Fault.VolumeUnmounted])
        {
            plan.Insert(random.Next(plan.Count + 1), Step(fault));
        }

        // Longer than a request's timeout, so that a store that stops fails calls.
        plan.Insert(random.Next(plan.Count + 1), [new(Fault.ZoneLost, Bounds.Call)]);

        // After a drain, a rebalance always has replicas to move.
        plan.InsertRange(random.Next(plan.Count + 1), [Step(Fault.MemberDrained), Step(Fault.StoresRebalanced)]);
        return scenario with { Plan = plan };

        PlannedFault[] Step(Fault fault) => [new(fault, TimeSpan.FromSeconds(Pick(random, 0, 1, 4)))];
    }

    /// <summary>Draws faults for watchers with previous values, slow and fast, of a revision that is larger than the heap.</summary>
    public static Scenario DrawWithHugeRevision(int seed)
    {
        var random = RandomOf(seed, part: 6);
        var isCluster = random.Next(3) > 0;
        var scenario = new Scenario(seed, isCluster ? Engine.Raft : Engine.Embedded, Voters: isCluster ? 3 : 1)
        {
            HugeRevisionBytes = MemberSettings.SmallHeapBytes + (16 << 20),
            Features = new HashSet<Feature> { SmallHeap, SlowReaders, Revocations },
        };
        return scenario with { Plan = DrawPlan(scenario, random) };
    }

    /// <summary>The seed is hashed, because the first values of <see cref="Random"/> are linear in it.</summary>
    public static Random RandomOf(int seed, int part) =>
        new(BitConverter.ToInt32(SHA256.HashData([.. BitConverter.GetBytes(seed), .. BitConverter.GetBytes(part)])));

    private static Scenario DrawRest(Scenario cluster, Random random)
    {
        var features = new HashSet<Feature>();
        var scenario = cluster with { Features = features };
        foreach (var feature in Enum.GetValues<Feature>())
        {
            if (random.NextDouble() < ProbabilityOf(feature) && IsPossible(feature, scenario))
            {
                features.Add(feature);
            }
        }

        return scenario with { Plan = DrawPlan(scenario, random) };
    }

    // The features that take much CPU time, or that weaken the checks, are rarer.
    private static double ProbabilityOf(Feature feature) => feature switch
    {
        LastRelease => 0.1,
        Distance or BusyClients or BulkDeletions or AutoCompaction => 0.2,
        Witness or PowerCuts or SteadyOverwrites or ManyWatchers or Tls or Backup or RangeChurn or LeaseReads or JsonWebTokens => 0.3,
        _ => 0.5,
    };

    // A feature depends only on those before it in the enum.
    private static bool IsPossible(Feature feature, Scenario scenario) => feature switch
    {
        // With three stores, these would leave two CPUs no time for heartbeats. The last release runs on the .NET runtime.
        LastRelease or BusyClients or SteadyOverwrites or ManyWatchers when scenario.HasStores => false,

        // A witness hosts no replica, and a move needs four hosts.
        Witness when scenario.HasStores => scenario.Voters + scenario.ReadReplicas > 4,
        Witness => scenario is { Engine: Engine.Raft, Voters: > 1 },
        LastRelease => scenario.Voters == 3,
        Distance => scenario is { Engine: Engine.Raft, Voters: > 1 },
        ShortLog or LeaseReads => scenario.Engine != Engine.Embedded,

        // With authentication enabled, a read replica needs a certificate.
        Users => scenario.ReadReplicas == 0 || scenario.Has(Tls),
        JsonWebTokens => scenario.Has(Users),
        UnequalSettings => scenario.Voters + scenario.ReadReplicas > 1,
        _ => true,
    };

    private static List<PlannedFault[]> DrawPlan(Scenario scenario, Random random)
    {
        var lots = Enum.GetValues<Fault>().Where(fault => FaultRules.IsPossible(fault, scenario))
            .SelectMany(static fault => Enumerable.Repeat(fault, WeightOf(fault))).ToArray();
        random.Shuffle(lots);
        var enabled = lots.Distinct().Take(random.Next(1, 6)).ToArray();
        var longest = Pick(random, 1, 1, 4, 4, 4, 12, 30);
        var overlap = Math.Min(Pick(random, 1, 1, 2, 3), scenario.Voters + scenario.ReadReplicas);

        List<PlannedFault[]> plan = [];
        for (var time = TimeSpan.Zero; time < PlanDuration; time += plan[^1].Max(static fault => fault.Duration) + RepairDuration)
        {
            var first = enabled[plan.Count % enabled.Length];
            var companions = FaultRules.IsExclusive(first) ? [] : Array.FindAll(enabled, static fault => !FaultRules.IsExclusive(fault));
            Fault[] faults = companions.Length == 0 ? [first] : [first, .. random.GetItems(companions, overlap - 1)];
            plan.Add(Array.ConvertAll(faults, fault => new PlannedFault(fault, DrawDuration(fault))));
        }

        return plan;

        TimeSpan DrawDuration(Fault fault)
        {
            if (FaultRules.IsInstant(fault))
            {
                return TimeSpan.Zero;
            }

            // A fault that leaves the members running shows its effects only after the timeouts. Others often end before an election.
            var isSilent = fault is Fault.ConnectionsHalfOpen or Fault.AllDisksSlow or Fault.LeaderDiskSlow or Fault.LeaderDiskStalled;
            var seconds = isSilent ? Pick(random, longest, 12, 30, 30) : Pick(random, 0.8, longest, longest);
            return TimeSpan.FromSeconds(seconds * (0.7 + (0.3 * random.NextDouble())));
        }
    }

    // Most kinds of failure have many variants in the enum. These have few, or are the most common in operation.
    private static int WeightOf(Fault fault) => fault switch
    {
        Fault.ConnectionsHalfOpen or Fault.AllDisksSlow or Fault.FollowerNeedsSnapshot or Fault.ReplicaMoved => 4,
        Fault.LeaderKilled or Fault.ConnectionsReset => 3,
        _ => 1,
    };

    private static T Pick<T>(Random random, params T[] values) => values[random.Next(values.Length)];
}
