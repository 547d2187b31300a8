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

    // The journal lists this many of the slowest calls, which shows how close a scenario came to the bound.
    private const int ReportedCalls = 20;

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
        Workload[] workloads = [];
        try
        {
            await testbed.Start(stop);
            workloads = [.. scenario.Stores.DefaultIfEmpty().Select(store => new Workload(scenario, testbed, Journal, store))];
            await Check(testbed, workloads);
        }
        finally
        {
            Logs = testbed.Logs;
            await Task.WhenAll(workloads.Select(static workload => workload.DisposeAsync().AsTask()));
        }
    });

    private async Task Check(Testbed testbed, Workload[] workloads)
    {
        if (!scenario.HasStores && testbed.Group is RaftGroup raft)
        {
            raft.LogIn = server => workloads[0].Logins.LogInAsRoot(server.Channel);
        }

        var outages = new OutageRecorder(testbed.Group, Journal);
        var injector = new FaultInjector(testbed, outages, workloads, Journal, scenario.RandomOf(part: 4));
        using var sampling = new CancellationTokenSource();
        var memory = CheckMemory(testbed.Group, sampling.Token);

        // Each stage needs the one before it, but the calls and streams so far are checked in any case.
        var hasRecovered = await Report(() => InjectFaults(testbed, workloads, injector));
        var lastStates = await Task.WhenAll(workloads.Select(workload => Finish(testbed, workload, hasRecovered)));
        await sampling.CancelAsync();
        await memory;

        List<History> histories = [];
        var hasConverged = true;
        foreach (var (workload, last) in workloads.Zip(lastStates))
        {
            var history = workload.HistoryWith(last?.Pairs ?? []);
            histories.Add(history);
            workload.Journal.Report(last is null ? [] : HistoryChecker.Violations(history));
            var final = new FinalChecks(scenario, testbed, workload, stop);
            hasConverged &= last is not null && await Report(() => final.CheckRest(last.Revision), workload.Store);
            if (!scenario.Has(Feature.LastRelease))
            {
                CheckLiveness(testbed, workload, history, HealthOf(workload.Store));
            }
        }

        // One at a time, so that the last ones stop without a quorum.
        foreach (var server in testbed.Group.Servers.Where(server => hasConverged && server.IsRunning))
        {
            await Report(async () => Journal.Report(await ProcessFaults.CheckShutdown(server, stop)));
        }

        Summarize(histories, injector, outages);

        Health HealthOf(string? store) => store is null
            ? new Health(outages.Outages, scenario.SpareVoters, Endpoints(testbed.ReadReplicas))
            : new StoreHealth(store, Endpoints(testbed.FullMembers), outages.Outages, injector.Moves!.PlacementsOf(store)).Derive();

        static string[] Endpoints(IEnumerable<Server> servers) => [.. servers.Select(static server => server.Endpoint)];
    }

    // Stops a store's clients, and returns its last state; null if it does not come to rest.
    private async Task<Answer?> Finish(Testbed testbed, Workload workload, bool hasRecovered)
    {
        Answer? last = null;
        await Report(workload.StopCalls, workload.Store);
        if (hasRecovered)
        {
            await Report(async () => last = await new FinalChecks(scenario, testbed, workload, stop).AwaitRest(), workload.Store);
        }

        await Report(workload.Watchers.Stop, workload.Store);
        return last;
    }

    private void CheckLiveness(Testbed testbed, Workload workload, History history, Health health)
    {
        // A named store has one quota at all members.
        var small = testbed.FullVoters.Where((_, index) => testbed.Settings.HasTooSmallQuota(index)).FirstOrDefault();
        var availability = new AvailabilityChecker(history, health, hasExceededQuota: workload.Size.PeakBytes > scenario.QuotaBytes)
        {
            SmallQuotaVoter = scenario.HasStores ? null : small?.Endpoint,
            DeliveryOfAllKeys = scenario.HasHugeRevision ? Bounds.Restart : Bounds.Delivery,
        };
        workload.Journal.Record($"the longest delivery of an event: {availability.LongestDelivery().TotalSeconds:F1} s");
        workload.Journal.Report(availability.Violations());
        workload.Journal.Report(ExpiryChecker.Violations(history, health, restartsLeases: scenario.Engine == Engine.Embedded));
    }

    private async Task InjectFaults(Testbed testbed, Workload[] workloads, FaultInjector injector)
    {
        await (injector.Moves?.Settle(stop) ?? Task.CompletedTask);
        await Task.WhenAll(workloads.Select(workload => workload.Start(stop)));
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
        Journal.Report(injector.Moves is { Interruptions: 0 } ? ["no kill has interrupted a move"] : []);

        Task AwaitWrites() => Task.WhenAll(workloads.Select(AwaitWritesOf));

        Task AwaitWritesOf(Workload workload)
        {
            var target = workload.Recorder.AcknowledgedWrites + WritesBetween;
            return Eventually.Holds($"the {workload.Store ?? "default"} store accepts writes", IsReached, Bounds.Convergence, stop);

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

    private void Summarize(List<History> histories, FaultInjector injector, OutageRecorder outages)
    {
        Reached.UnionWith(outages.SnapshotLoads > 0 ? [RarePath.SnapshotLoad] : []);
        Reached.UnionWith(injector.Overlaps > 0 ? [RarePath.OverlappingFaults] : []);
        outages.Outages.OrderBy(static outage => outage.Start).ToList().ForEach(outage => Journal.Record($"{outage}"));
        var calls = histories.SelectMany(static history => history.Calls).ToList();
        var slowest = calls.OrderByDescending(static call => call.Finished - call.Start).Take(ReportedCalls).ToList();
        slowest.ForEach(call => Journal.Record($"slow: {call.Operation} at {call.Member}, {call.Start} to {call.Finished} {call.Failure}"));
        var longest = slowest.Select(static call => call.Finished - call.Start).FirstOrDefault();
        var errors = calls.Select(static call => call.Failure).OfType<Failure>().CountBy(static failure => failure.Kind);
        Statistics = $"{Journal.Now.TotalSeconds:F0} s, {injector.Count} faults, {calls.Count} calls, " +
            $"the longest {longest.TotalSeconds:F1} s, " +
            (injector.Moves is { } moves ? $"{moves.Interruptions} kills during moves, " : "") +
            $"{histories.Sum(static history => history.Log.Count)} events; " +
            $"errors: {string.Join(", ", errors.Select(static kind => $"{kind.Value} {kind.Key}"))}; " +
            $"reached: {string.Join(", ", Reached.Order())}";
    }

    // Returns whether the stage has completed.
    private async Task<bool> Report(Func<Task> stage, string? store = null)
    {
        try
        {
            await stage();
            return true;
        }
        catch (Exception exception) when (!stop.IsCancellationRequested)
        {
            Journal.About(store).Report($"at {Journal.Now}: {(exception is TimeoutException ? exception.Message : exception)}");
            return false;
        }
    }
}
