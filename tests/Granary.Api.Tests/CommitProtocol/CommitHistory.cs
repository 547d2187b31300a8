using Google.Protobuf;
using Granary.Api;
using Granary.Api.Routing.Writes;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Replication.Engines;
using Granary.Replication.Roles;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>One seeded run: clients write at three members while faults strike. Then the faults stop, and every call must end.</summary>
internal sealed class CommitHistory
{
    private const int Members = 3;
    private const int Calls = 8;
    private const int StepsWithFaults = 120;
    private const int MaxStepsAfterFaults = 5000;
    private const int MaxAttempts = 200;

    private static readonly TimeSpan Timeout = new ClusterTimes().ClientRequestTimeout;
    private static readonly TimeSpan CheckInterval = Timeout / 20;

    private readonly Scheduler _scheduler;
    private readonly Scenario _scenario;
    private readonly Coverage _coverage;
    private readonly Checker _checker;
    private readonly Workload _workload;
    private readonly ScriptedLog _log;
    private readonly ScriptedNetwork _network;
    private readonly List<SimulatedMember> _members = [];
    private readonly List<ClientCall> _calls = [];

    private CommitHistory(Scheduler scheduler, Coverage coverage)
    {
        _scheduler = scheduler;
        _coverage = coverage;
        _scenario = new Scenario(scheduler);
        _checker = new Checker(scheduler, Timeout, coverage);
        _workload = new Workload(scheduler);
        _log = new ScriptedLog(scheduler, _checker.OnCommitted, () => _members.ForEach(static member => member.ScheduleApply()));
        _network = new ScriptedNetwork(scheduler, _scenario, _members, coverage);
        var options = OptionsWith(scheduler.Time);
        for (var id = 1UL; id <= Members; id++)
        {
            _members.Add(new SimulatedMember(id, scheduler, _scenario, _log, _network, options));
        }
    }

    /// <summary>Runs the history of a seed. Returns the first violated invariant, or null.</summary>
    /// <param name="trace">Receives the history's events, unless it is null.</param>
    public static string? Run(int seed, Coverage coverage, List<string>? trace)
    {
        var scheduler = new Scheduler(seed, trace);
        var history = new CommitHistory(scheduler, coverage);
        try
        {
            using var context = scheduler.Install();
            history.RunWithFaults();
            history.Recover();
            history.CheckAtRest();
        }
        catch (Exception exception)
        {
            scheduler.Fail(exception.ToString());
        }
        finally
        {
            history._members.ForEach(static member => member.Dispose());
        }

        return scheduler.Violation;
    }

    /// <summary>Only the timeout and the clock matter to writes.</summary>
    public static ApiOptions OptionsWith(TimeProvider time) => new()
    {
        RequestTimeout = Timeout,
        Time = time,
        Name = "",
        AdvertisedPeerUrls = [],
        AdvertiseClientUrls = [],
        MaxRequestBytes = 0,
        MaxTxnOps = 0,
        QuotaBackendBytes = 0,
        MaxLearners = 0,
        WatchProgressNotifyInterval = default,
        WatchStreamBufferBytes = 0,
        WarningApplyDuration = default,
        WarningUnaryRequestDuration = default,
        ExtensiveMetrics = false,
        BcryptCost = 0,
    };

    private void RunWithFaults()
    {
        Elect();
        for (var step = 0; step < StepsWithFaults && _scheduler.Violation is null; step++)
        {
            InjectFaults();
            var isIdle = !_scheduler.RunStep();
            if (isIdle)
            {
                _scheduler.Advance(SimulatedMember.PollInterval);
            }

            if (_calls.Count < Calls && _scheduler.Next(isIdle ? 4 : 12) == 0)
            {
                _ = Call(_scheduler.Pick(_members));
            }

            EndStep();
        }
    }

    // Time passes only while there is no step to run, so nothing is slow any more.
    private void Recover()
    {
        _scheduler.Trace?.Add("the faults stop");
        _scheduler.Heal();
        for (var step = 0; _scheduler.Violation is null; step++)
        {
            if (step == MaxStepsAfterFaults || _scheduler.Now > _scheduler.HealedAt + Timeout)
            {
                var waiting = _calls.Where(static call => !call.HasEnded).Select(static call => call.Id);
                _scheduler.Fail($"The cluster does not come to rest. These calls have not ended: {string.Join(", ", waiting)}.");
            }
            else if (_scheduler.RunStep())
            {
                EndStep();
            }
            else if (_calls.TrueForAll(static call => call.HasEnded))
            {
                return;
            }
            else if (_calls.Find(call => !call.HasEnded && _scheduler.Now >= call.StartedAt + Timeout) is { } late)
            {
                _scheduler.Fail($"Call {late.Id} still waits after its deadline.");
            }
            else
            {
                _scheduler.Advance(CheckInterval / 4);
            }
        }
    }

    private void InjectFaults()
    {
        if (_scheduler.Injects(_scenario.DepositionPercent) && _log.Term is { IsDeposed: false } term)
        {
            Depose(term);
        }

        if (_scheduler.Injects(_scenario.ResetPercent))
        {
            _network.Reset(_scheduler.Pick(_members));
        }

        // A snapshot that skips a compaction is the harder case: it also removes the history from which a response is rebuilt.
        var source = _log.Term!.Leader;
        var follower = _scheduler.Pick(_members);
        var skipsCompaction = follower.Replica.State.CompactedRevision < source.Replica.State.CompactedRevision;
        if (_scheduler.Injects(_scenario.SnapshotPercent * (skipsCompaction ? 20 : 1)))
        {
            TryInstallSnapshot(follower, source);
        }

        if (_scheduler.Injects(_scenario.StallPercent))
        {
            _scheduler.Advance(CheckInterval * (1 + _scheduler.Next(3)));
        }
    }

    private void Depose(ScriptedTerm term)
    {
        _coverage.Count(Situation.DroppedRecord, term.Depose());
        _members.ForEach(static member => member.ScheduleHeartbeat());
        _scheduler.Add(Elect, delayPercent: 10);
        if (_scheduler.Injects(percent: 60))
        {
            _scheduler.Pick([term.Leader, _scheduler.Pick(_members)]).MissHeartbeats();
        }

        if (_scenario.DuplicatePercent > 0)
        {
            _network.Resend();
        }
    }

    // The previous leader is often elected again. Its grains of the earlier term then reach a working log.
    private void Elect()
    {
        var leader = _log.Term is { } last && _scheduler.Next(3) == 0 ? last.Leader : _scheduler.Pick(_members);
        leader.Lead();
        _members.ForEach(static member => member.ScheduleHeartbeat());
    }

    private void TryInstallSnapshot(SimulatedMember follower, SimulatedMember source)
    {
        var applied = follower.Replica.State.AppliedIndex;
        if (follower.Leading is not null || applied >= source.Replica.State.AppliedIndex)
        {
            return;
        }

        _coverage.Count(Situation.Snapshot);

        // Calls may end, and attempts may start, while the installation is preempted.
        HideCalls();
        follower.InstallSnapshot(source);
        HideCalls();

        void HideCalls()
        {
            foreach (var call in _calls)
            {
                var isApplied = call.Effect?.Index <= applied;
                call.IsHidden |= call.Member == follower && !isApplied;
            }
        }
    }

    private async Task Call(SimulatedMember member)
    {
        var call = _workload.Next(_calls.Count + 1, member, _members.Max(static one => one.Replica.State.Revision));
        var attempts = 0;
        using var deadline = member.Deadlines.Start(CancellationToken.None);
        _calls.Add(call);
        _scheduler.Trace?.Add($"call {call.Id} starts at member {member.Id}: {call.Request.Descriptor.Name} {call.Request}");
        try
        {
            var write = new LeaderWrite<IMessage>(Attempt, applied => Workload.Rebuild(call.Request, applied));
            var (response, _) = await member.Writes.Write(write, Caller.Server, deadline);
            _scheduler.Trace?.Add($"call {call.Id} returns {response}");
            _checker.OnResponse(call, response);
        }
        catch (EtcdException exception)
        {
            _scheduler.Trace?.Add($"call {call.Id} fails: {exception.Message}, outcome unknown: {exception.OutcomeUnknown}");
            _checker.OnError(call, exception);
        }
        catch (OperationCanceledException) when (deadline.HasExpired)
        {
            _scheduler.Trace?.Add($"call {call.Id} times out");
            _checker.OnError(call, new EtcdException(EtcdError.Timeout, deadline.HasSentWrite));
        }
        catch (Exception exception)
        {
            _scheduler.Fail($"Call {call.Id} has failed: {exception}");
        }

        call.HasEnded = true;

        ValueTask<IMessage> Attempt(Leader leader, Caller caller)
        {
            // A loop that retries without waiting would never return to the scheduler.
            Assert.True(++attempts < MaxAttempts, "The write is retried endlessly.");
            if (call.Term < leader.Term)
            {
                _coverage.Count(Situation.DroppedWrite);
            }

            _checker.OnAttempt(call, caller.Origin!);

            // As in Orleans, a canceled call no longer waits for its grain.
            return new ValueTask<IMessage>(_network.Write(call, leader, caller).AsTask().WaitAsync(deadline.Token));
        }
    }

    private void EndStep()
    {
        foreach (var member in _members)
        {
            if (member.Replica.State.AppliedIndex > (member.Leading?.CommittedIndex ?? _log.CommittedIndex))
            {
                _scheduler.Fail($"Member {member.Id} has published a record that is not durable.");
            }

            member.RemoveCompactedHistory();
        }
    }

    private void CheckAtRest()
    {
        foreach (var member in _members)
        {
            _checker.CheckAtRest(member);
            _coverage.Count(Situation.RebuiltResponse, member.Writes.RebuiltCount);
            _coverage.Count(Situation.FencedWrite, member.Writes.FencedCount);
        }
    }
}
