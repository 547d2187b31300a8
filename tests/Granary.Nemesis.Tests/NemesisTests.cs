using System.Globalization;
using Granary.Nemesis.Tests.Faults;
using Granary.Nemesis.Tests.Histories;

namespace Granary.Nemesis.Tests;

/// <summary>Injects random faults into a cluster under client load, and checks that every guarantee of the API holds.</summary>
public sealed class NemesisTests
{
    private const int Processes = 3;
    private const int DiskMebibytes = 512;

    // Small enough that the log is truncated constantly, and a wiped member starts from a base snapshot.
    private const string SnapshotBytes = "--postgres-snapshot-bytes=50000";
    private const string RaftLogBytes = "--raft-log-bytes=200000";

    // A fault can miss: its process may have exited, or leadership may have changed, just before it.
    private const int MaxAttempts = 5;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    // Each round injects every kind of fault once, in random order.
    private static int Rounds => Tier.Count(quick: 1, full: 4, "GRANARY_NEMESIS_ROUNDS");

    // The number of calls that must get a response between two faults.
    private static int CallsBetween => Tier.Count(quick: 60, full: 1500, "GRANARY_NEMESIS_CALLS");

    private static int Seed =>
        int.TryParse(Environment.GetEnvironmentVariable("GRANARY_NEMESIS_SEED"), CultureInfo.InvariantCulture, out var seed) ? seed : Random.Shared.Next();

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task No_promise_is_broken_by_faults_of_processes_wires_disks_and_the_database()
    {
        await using var group = await PostgresGroup.Start(Processes, hasWires: true, DiskMebibytes, Stop, SnapshotBytes, "--bcrypt-cost=4");
        await Run(group);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_Raft_cluster_keeps_its_guarantees_through_kills_partitions_full_disks_and_member_changes()
    {
        await using var group = new RaftGroup(Product.Granary, RaftLogBytes, "--bcrypt-cost=4") { HasWires = true, DiskMebibytes = DiskMebibytes };
        await group.Found(Processes, Stop);
        await Run(group);
    }

    private static async Task Run(MemberGroup group)
    {
        var seed = Seed;
        var said = TestContext.Current.TestOutputHelper!;
        said.WriteLine($"GRANARY_NEMESIS_SEED={seed}");
        using var workload = new Workload(group.Servers, seed);
        (group as RaftGroup)?.LogIn = async server =>
        {
            await workload.Logins.Renew(server.Channel, Logins.Root, workload.Logins.Of(Logins.Root));
            return workload.Logins.Of(Logins.Root);
        };
        var nemesis = new FaultInjector(group, workload.Logins, new Random(seed));
        using var ending = new CancellationTokenSource();
        var working = workload.Run(ending.Token);
        try
        {
            foreach (var fault in Enumerable.Range(0, Rounds).SelectMany(_ => nemesis.Shuffled()))
            {
                var hasStruck = false;
                for (var attempt = 0; attempt < MaxAttempts && !hasStruck; attempt++)
                {
                    await MustGoOn();
                    hasStruck = await nemesis.Strike(fault, Stop);
                }
            }

            await MustGoOn();
        }
        catch (Exception) when (!Stop.IsCancellationRequested)
        {
            said.WriteLine($"faults so far: {nemesis.Counts}\n{group.Logs}");
            throw;
        }
        finally
        {
            await ending.CancelAsync();
            await working;
        }

        var history = await working;
        var permits = history.Calls.Count(static call => call is { Operation: Operation.Permit, Answer: not null });
        var refused = history.Calls.Count(static call => call is { Operation.RestrictedUser: not null, Answer.HasSucceeded: false });
        said.WriteLine(
            $"{history.Calls.Count} calls, {workload.Answered} answered, {history.Log.Count} events; rights given or taken: {permits}, refused for want of one: {refused}; faults: {nemesis.Counts}");
        var violations = HistoryChecker.Violations(history);
        Assert.True(
            violations.Count == 0,
            $"seed {seed}, {violations.Count} violations:\n{string.Join('\n', violations.Take(20))}\n{group.Logs}");
        Assert.All(nemesis.Kinds, fault => Assert.True(nemesis.CountOf(fault) > 0, $"seed {seed}: {fault} never struck"));

        // The cluster must serve requests again after any fault.
        async Task MustGoOn()
        {
            var before = workload.Answered;
            await Eventually.Holds(
                "calls are answered again",
                () => Task.FromResult(working.IsCompleted || workload.Answered > before + CallsBetween),
                Extended,
                Stop);
            if (working.IsCompleted)
            {
                await working;
            }
        }
    }
}
