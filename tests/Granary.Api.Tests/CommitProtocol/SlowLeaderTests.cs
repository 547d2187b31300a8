using Granary.Api.Routing;
using Granary.Api.Routing.Writes;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>A follower suspects its connection to a leader that is only slow. Its write changes nothing, so no record names it.</summary>
public sealed class SlowLeaderTests
{
    private const long Response = 42;

    private static readonly TimeSpan Latency = TimeSpan.FromSeconds(3);

    private readonly Scheduler _scheduler = new(seed: 1, trace: null);
    private int _attempts;

    [Fact]
    public async Task A_response_that_arrives_before_the_fence_ends_the_write()
    {
        Assert.Equal(Response, await Write(fenceLatency: Latency));
        Assert.Equal(1, _attempts);
    }

    [Fact]
    public async Task A_rejection_that_arrives_before_the_fence_ends_the_write()
    {
        var rejection = await Assert.ThrowsAsync<EtcdException>(() => Write(fenceLatency: Latency, EtcdError.LeaseNotFound));
        Assert.Equal(EtcdError.LeaseNotFound, rejection.Error);
        Assert.Equal(1, _attempts);
    }

    [Fact]
    public async Task A_response_that_arrives_after_the_fence_gives_the_next_attempt_enough_time()
    {
        Assert.Equal(Response, await Write(fenceLatency: Latency / 2));
        Assert.Equal(2, _attempts);
    }

    [Fact]
    public async Task A_response_that_arrives_several_attempts_later_also_shows_a_slow_leader()
    {
        Assert.Equal(Response, await Write(fenceLatency: TimeSpan.Zero));
        Assert.Equal(3, _attempts);
    }

    // Runs one write at a follower to its end, in virtual time.
    private Task<long> Write(TimeSpan fenceLatency, EtcdError? error = null)
    {
        _scheduler.Heal();
        var scenario = new Scenario(_scheduler);
        var options = CommitHistory.OptionsWith(_scheduler.Time);
        var log = new ScriptedLog(_scheduler, delegate { }, static () => { });
        var network = new ScriptedNetwork(_scheduler, scenario, members: [], new Coverage());
        using var leader = new SimulatedMember(1, _scheduler, scenario, log, network, options);
        using var follower = new SimulatedMember(2, _scheduler, scenario, log, network, options);
        using var context = _scheduler.Install();
        leader.Lead();
        follower.ScheduleApply();
        follower.ScheduleHeartbeat();
        follower.Connection.OnProbeFailed(leader.Silo);

        var responses = new LeaderResponses(follower.Roles, follower.Connection, follower.Replica, options);
        var writes = new ExactlyOnceWrites(follower.Roles, follower.Connection, responses, follower.Replica, options, (_, _) => Fence());
        var call = Call();
        while (!call.IsCompleted)
        {
            Assert.True(_scheduler.Now < TimeSpan.FromMinutes(1), "The write does not end.");
            if (!_scheduler.RunStep())
            {
                _scheduler.Advance(SimulatedMember.PollInterval);
            }
        }

        return call;

        async Task<long> Call() => (await writes.Write(new RecordWrite((_, _) => Send()), Caller.Server, default)).Response;

        async ValueTask<long> Send()
        {
            _attempts++;
            await Task.Delay(Latency, _scheduler.Time);
            EtcdException.ThrowIf(error);
            return Response;
        }

        async ValueTask<long> Fence()
        {
            await Task.Delay(fenceLatency, _scheduler.Time);
            return log.PublishedIndex;
        }
    }
}
