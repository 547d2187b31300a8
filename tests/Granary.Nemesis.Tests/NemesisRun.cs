using Granary.Nemesis.Tests.Faults;
using Granary.Nemesis.Tests.Histories;
using Granary.Nemesis.Tests.Load;
using Granary.Nemesis.Tests.Scenarios;

namespace Granary.Nemesis.Tests;

/// <summary>Runs one scenario: it injects the faults into a cluster under load, and checks that every guarantee holds.</summary>
internal sealed class NemesisRun(Scenario scenario, CancellationToken stop)
{
    // All faults of a step can miss: a process may have exited, or leadership may have changed, just before them.
    private const int MaxAttempts = 3;

    // The number of writes that must be acknowledged between two steps.
    private const int WritesBetween = 30;

    public Journal Journal { get; } = new();

    public HashSet<RarePath> Reached { get; } = [];

    /// <summary>The numbers of calls, errors and faults.</summary>
    public string Statistics { get; private set; } = "";

    /// <summary>The members' logs.</summary>
    public string Logs { get; private set; } = "";

    /// <summary>Anything that goes wrong becomes a violation in the <see cref="Journal"/>.</summary>
    public Task Run() => Report(async () =>
    {
        await using var testbed = new Testbed(scenario);
        try
        {
            await testbed.Start(stop);
            await Check(testbed);
        }
        finally
        {
            Logs = testbed.Logs;
        }
    });

    private async Task Check(Testbed testbed)
    {
        await using var workload = new Workload(scenario, testbed, Journal);
        (testbed.Group as RaftGroup)?.LogIn = workload.Logins.LogInAsRoot;
        var outages = new OutageRecorder(testbed.Group, Journal);
        var injector = new FaultInjector(testbed, outages, workload, Journal, scenario.RandomOf(part: 4));
        var final = new FinalChecks(scenario, testbed, workload, Journal, stop);
        using var sampling = new CancellationTokenSource();
        var memory = CheckMemory(testbed.Group, sampling.Token);

        // Each stage needs the one before it, but the calls and streams so far are checked in any case.
        var hasRecovered = await Report(() => InjectFaults(testbed, workload, injector));
        await Report(workload.StopCalls);
        Answer? last = null;
        var isAtRest = hasRecovered && await Report(async () => last = await final.AwaitRest());
        await Report(workload.Watchers.Stop);
        await sampling.CancelAsync();
        await memory;

        var history = workload.HistoryWith(last?.Pairs ?? []);
        if (isAtRest)
        {
            Journal.Report(HistoryChecker.Violations(history));
            await Report(() => final.CheckRest(last!.Revision));
        }

        if (!scenario.Has(Feature.LastRelease))
        {
            var health = new Health(outages.Outages, scenario.SpareVoters, [.. testbed.ReadReplicas.Select(static one => one.Endpoint)]);
            var small = testbed.FullVoters.Where((_, index) => testbed.Settings.HasTooSmallQuota(index)).FirstOrDefault();
            var availability = new AvailabilityChecker(history, health, hasExceededQuota: workload.Size.PeakBytes > scenario.QuotaBytes)
            {
                SmallQuotaVoter = small?.Endpoint,
            };
            Journal.Report(availability.Violations());
            Journal.Report(ExpiryChecker.Violations(history, health, restartsLeases: scenario.Engine == Engine.Embedded));
        }

        Summarize(history, injector, outages);
    }

    private async Task InjectFaults(Testbed testbed, Workload workload, FaultInjector injector)
    {
        await workload.Start(stop);
        await AwaitWrites();
        foreach (var step in scenario.Plan)
        {
            var before = injector.Count;
            for (var attempt = 0; attempt < MaxAttempts && injector.Count == before; attempt++)
            {
                await injector.Strike(step, stop);
                await AwaitWrites();
                await RarePaths.Collect(testbed.FullMembers, Reached, stop);
            }
        }

        // A member may have exited for a full disk since the last step.
        await injector.Repair(stop);
        Journal.Report(injector.Count == 0 ? ["every fault has missed"] : []);

        Task AwaitWrites()
        {
            var target = workload.Recorder.AcknowledgedWrites + WritesBetween;
            return Eventually.Holds("the cluster accepts writes", IsReached, Bounds.Convergence, stop);

            Task<bool> IsReached() => Task.FromResult(workload.Recorder.AcknowledgedWrites >= target);
        }
    }

    private async Task CheckMemory(MemberGroup group, CancellationToken ending)
    {
        var peak = 0L;
        while (scenario.Has(Feature.SmallHeap) && !ending.IsCancellationRequested)
        {
            peak = Math.Max(peak, group.Servers.Max(AnonymousBytes));
            await Task.Delay(100, ending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        Journal.Record(peak == 0 ? "memory is not limited" : $"the most anonymous memory of a member: {peak >> 20} MiB");
        Journal.Report(peak > Bounds.MemoryBytes ? [$"a member has used {peak >> 20} MiB of memory"] : []);

        static long AnonymousBytes(Server server)
        {
            try
            {
                return ServerMemory.Anonymous(server);
            }
            catch (Exception exception) when (exception is IOException or InvalidOperationException)
            {
                // The member is down.
                return 0;
            }
        }
    }

    private void Summarize(History history, FaultInjector injector, OutageRecorder outages)
    {
        Reached.UnionWith(outages.SnapshotLoads > 0 ? [RarePath.SnapshotLoad] : []);
        Reached.UnionWith(injector.Overlaps > 0 ? [RarePath.OverlappingFaults] : []);
        outages.Outages.OrderBy(static outage => outage.Start).ToList().ForEach(outage => Journal.Record($"{outage}"));
        var errors = history.Calls.Select(static call => call.Failure).OfType<Failure>().CountBy(static failure => failure.Kind);
        Statistics = $"{Journal.Now.TotalSeconds:F0} s, {injector.Count} faults, {history.Calls.Count} calls, " +
            $"{history.Log.Count} events; errors: {string.Join(", ", errors.Select(static kind => $"{kind.Value} {kind.Key}"))}; " +
            $"reached: {string.Join(", ", Reached.Order())}";
    }

    // Returns whether the stage has completed.
    private async Task<bool> Report(Func<Task> stage)
    {
        try
        {
            await stage();
            return true;
        }
        catch (Exception exception) when (!stop.IsCancellationRequested)
        {
            Journal.Report($"at {Journal.Now}: {(exception is TimeoutException ? exception.Message : exception)}");
            return false;
        }
    }
}
