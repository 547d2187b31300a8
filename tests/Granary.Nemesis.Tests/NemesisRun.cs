using System.Diagnostics;
using Granary.Nemesis.Tests.Faults;
using Granary.Nemesis.Tests.Histories;

namespace Granary.Nemesis.Tests;

/// <summary>Injects random faults into a cluster under client load, and checks that every guarantee of the API holds.</summary>
internal static class NemesisRun
{
    // A fault can miss: its process may have exited, or leadership may have changed, just before it.
    private const int MaxAttempts = 5;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    // The number of calls that must get a response between two faults.
    private static int CallsBetween => Tier.Count(quick: 40, full: 500, "GRANARY_NEMESIS_CALLS");

    // The number of calls that must get a response in the whole run. If it is set, the clients saturate the cluster.
    private static int Operations => Tier.Count(quick: 0, full: 0, "GRANARY_NEMESIS_OPERATIONS");

    public static async Task Check(Scenario scenario)
    {
        var (seed, clock, output) = (Seeds.Next("GRANARY_NEMESIS_SEED"), Stopwatch.StartNew(), TestContext.Current.TestOutputHelper!);
        output.WriteLine($"times count from {DateTime.UtcNow:O}");
        await using var testbed = new Testbed(scenario);
        await testbed.Start(Stop);
        using var workload = new Workload(testbed.FullMembers, clock, seed, saturates: Operations > 0);
        (testbed.Group as RaftGroup)?.LogIn = async server =>
        {
            await workload.Logins.Renew(server.Channel, Logins.Root, workload.Logins.Of(Logins.Root));
            return workload.Logins.Of(Logins.Root);
        };
        var (random, outages) = (new Random(seed), new OutageRecorder(testbed.Group, clock));
        var injector = new FaultInjector(testbed, outages, workload.Logins, random);
        var rounds = Tier.Count(quick: 1, full: scenario.Rounds, "GRANARY_NEMESIS_ROUNDS");
        try
        {
            var history = await Run([.. Enumerable.Range(0, rounds).SelectMany(_ => Round(scenario, random))], injector, workload);
            var failures = history.Calls.Select(static call => call.Failure).OfType<Failure>().CountBy(static failure => failure.Kind);
            output.WriteLine(
                $"{history.Calls.Count} operations in {clock.Elapsed.TotalSeconds:F0} s: {workload.Answered} responses, " +
                $"{history.Log.Count} events; errors: {string.Join(", ", failures)}\n{injector.Counts}");
            var availability = new AvailabilityChecker(outages.Outages, spareMembers: scenario.Members - scenario.Quorum);
            List<string> violations =
                [.. HistoryChecker.Violations(history), .. availability.Violations(scenario.IsMixed ? [] : history.Calls)];
            Assert.True(violations.Count == 0, $"seed {seed}, {violations.Count} violations:\n{string.Join('\n', violations.Take(50))}");
            Assert.All(scenario.Faults, fault => Assert.True(injector.CountOf(fault) > 0, $"seed {seed}: {fault} never struck"));
        }
        catch (Exception) when (!Stop.IsCancellationRequested)
        {
            output.WriteLine($"{string.Join('\n', outages.Outages)}\n{testbed.Group.Logs}");
            throw;
        }
    }

    // Every kind of fault once, in random order, in sets that strike together.
    private static Fault[][] Round(Scenario scenario, Random random)
    {
        var faults = scenario.Faults.ToArray();
        random.Shuffle(faults);
        var alone = faults.Intersect(FaultInjector.Exclusive).Chunk(1);
        Fault[][] sets = [.. alone, .. faults.Except(FaultInjector.Exclusive).Chunk(scenario.Overlap)];
        random.Shuffle(sets);
        return sets;
    }

    private static async Task<History> Run(Fault[][] plan, FaultInjector injector, Workload workload)
    {
        using var ending = new CancellationTokenSource();
        var working = workload.Run(ending.Token);
        try
        {
            foreach (var (step, faults) in plan.Index())
            {
                var missing = faults;
                for (var attempt = 0; attempt < MaxAttempts && missing.Length > 0; attempt++)
                {
                    await AwaitProgress(step);
                    missing = await injector.Strike(missing, Stop);
                }
            }

            await AwaitProgress(plan.Length);

            // Restarts any member that has exited since the last fault.
            await injector.Strike([], Stop);
        }
        finally
        {
            await ending.CancelAsync();
            await ((Task)working).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return await working;

        // The cluster must serve requests again after any fault.
        async Task AwaitProgress(int step)
        {
            var target = Math.Max(workload.Answered + CallsBetween, Operations * (step + 1L) / (plan.Length + 1));
            await Eventually.Holds(
                "calls get responses again", () => Task.FromResult(working.IsCompleted || workload.Answered >= target), Extended, Stop);
            await (working.IsCompleted ? working : Task.CompletedTask);
        }
    }
}
