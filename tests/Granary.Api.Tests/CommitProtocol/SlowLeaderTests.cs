using Granary.Api.Calls;
using Granary.Api.Routing.Writes;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>A follower writes at a leader that is only slow. Its write changes nothing, so no record names it.</summary>
public sealed class SlowLeaderTests
{
    private const long Response = 42;

    private static readonly TimeSpan Latency = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan LongLatency = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(14);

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

    [Fact]
    public async Task An_ordinary_write_ends_at_its_deadline()
    {
        await Assert.ThrowsAsync<RequestExpiredException>(() => Write(fenceLatency: TimeSpan.Zero, latency: LongLatency));
        Assert.Equal(Limit, _scheduler.Now);
    }

    [Fact]
    public async Task Long_work_outlasts_the_deadline_while_its_leader_is_alive()
    {
        Assert.Equal(Response, await Write(fenceLatency: null, latency: LongLatency, isLong: true));
        Assert.Equal(1, _attempts);
    }

    [Fact]
    public async Task Long_work_uses_up_its_deadline_once_its_leader_is_silent()
    {
        var silentAt = 2 * Limit;
        await Assert.ThrowsAsync<RequestExpiredException>(
            () => Write(fenceLatency: null, latency: LongLatency, isLong: true, leaderSilentAt: silentAt));
        Assert.InRange(_scheduler.Now, silentAt + Limit, silentAt + Limit + TimeSpan.FromSeconds(1));
    }

    [Fact]
    public async Task A_write_in_doubt_ends_when_its_member_fails()
    {
        var failure = await Assert.ThrowsAsync<EtcdException>(
            () => Write(fenceLatency: LongLatency, latency: LongLatency, memberFailsAt: Latency));
        Assert.True(failure.OutcomeUnknown);
        Assert.InRange(_scheduler.Now, Latency, Latency + TimeSpan.FromSeconds(1));
    }

    // Runs one write at a follower to its end, in virtual time. Without a fence's latency, the connection is not suspect.
    private Task<long> Write(
        TimeSpan? fenceLatency, EtcdError? error = null, TimeSpan? latency = null, bool isLong = false, TimeSpan? leaderSilentAt = null,
        TimeSpan? memberFailsAt = null)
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
        if (fenceLatency is not null)
        {
            follower.Connection.OnProbeFailed(leader.Silo);
        }

        var writes = new ExactlyOnceWrites(follower.Roles, follower.Connection, follower.Calls, follower.Replica, (_, _) => Fence());
        var write = new LeaderWrite<long>((_, _) => Send(), static applied => applied.Index, isLong);
        var call = follower.Deadlines.Run(async deadline => (await writes.Write(write, Caller.Server, deadline)).Response, default);
        while (!call.IsCompleted)
        {
            Assert.True(_scheduler.Now < 2 * LongLatency, "The write does not end.");
            follower.Roles.IsLeaderAlive &= !(_scheduler.Now >= leaderSilentAt);
            follower.Roles.HasFailed = _scheduler.Now >= memberFailsAt;
            if (!_scheduler.RunStep())
            {
                _scheduler.Advance(SimulatedMember.PollInterval);
            }
        }

        return call;

        async ValueTask<long> Send()
        {
            _attempts++;
            await Task.Delay(latency ?? Latency, _scheduler.Time);
            EtcdException.ThrowIf(error);
            return Response;
        }

        async ValueTask<long> Fence()
        {
            await Task.Delay(fenceLatency!.Value, _scheduler.Time);
            return log.PublishedIndex;
        }
    }
}
