using Google.Protobuf;
using Granary.Grains.Leases;
using Granary.Log;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores.Memory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Grains.Tests.Leases;

/// <summary>The checkpoints of one lease, which has 39.5 of its 100 seconds left, in a real commit log.</summary>
public sealed class LeaseCheckpointsTests : IDisposable
{
    private const long Id = 7;
    private const long TtlSeconds = 100;

    private readonly FakeTimeProvider _time = new();
    private readonly Replica _replica = new(new MemoryStore());
    private readonly ManualResetEventSlim _logRuns = new(initialState: true);
    private readonly List<long> _granting = [];
    private readonly CommitLog _log;
    private readonly LeaseTimers _timers;
    private readonly LeaseCheckpoints _checkpoints;
    private readonly Lease _lease;
    private int _clusterVersion = 3;

    public LeaseCheckpointsTests()
    {
        var records = new MemoryRecordLog();
        records.BeginRecord(1);
        _replica.Apply(records.EndRecord(), new CommitsRecord(2, [], [new(Id, TtlSeconds)]));
        _replica.Publish();
        _log = CommitLog.Open(records, _replica, new CommitLogOptions { ClusterVersion = VersionOnceRunning }, NullLogger.Instance);
        _timers = new LeaseTimers(_time, NoMetrics.Leases, detectsPauses: false);
        _checkpoints = new LeaseCheckpoints(_log.Term, _timers, () => _granting, _log);
        _lease = _timers.Add(Id, TtlSeconds);
        _time.Advance(TimeSpan.FromSeconds(60.5));
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _logRuns.Set();
        _log.Dispose();
        _replica.Dispose();
        _logRuns.Dispose();
    }

    [Fact]
    public async Task A_lease_that_has_aged_enough_is_stored_with_its_time_rounded_up()
    {
        await _checkpoints.WriteRound(minAgeSeconds: 61, Cancellation);
        Assert.Equal((0L, 5), (Stored(), _replica.State.Format));
        await _checkpoints.WriteRound(minAgeSeconds: 60, Cancellation);
        Assert.Equal((40L, 7), (Stored(), _replica.State.Format));
    }

    [Fact]
    public async Task A_later_limit_does_not_lower_the_store_format()
    {
        await _checkpoints.WriteRound(1, Cancellation);
        await _log.Administer(new LimitRecord(new() { Prefix = ByteString.Empty, MaxKeys = 1 }), Caller.Server);
        Assert.Equal(7, _replica.State.Format);
    }

    [Theory]
    [InlineData(2, 5)]
    [InlineData(3, 7)]
    public async Task A_renewal_during_a_checkpoint_succeeds_and_leaves_none(int clusterVersion, byte format)
    {
        _clusterVersion = clusterVersion;
        _logRuns.Reset();
        var round = _checkpoints.WriteRound(1, Cancellation);
        Assert.True(_timers.TryRenew(_lease));
        var clearing = _checkpoints.Clear([_lease]);
        Assert.True(_lease.MayHaveCheckpoint && !clearing.IsCompleted);

        _logRuns.Set();
        await Task.WhenAll(round, clearing);
        Assert.Equal((0, format, false), (Stored(), _replica.State.Format, _lease.MayHaveCheckpoint));
    }

    [Fact]
    public async Task A_renewal_fails_if_its_checkpoint_cannot_be_cleared()
    {
        await _checkpoints.WriteRound(1, Cancellation);
        _log.EndTerm();
        _time.Advance(TimeSpan.FromSeconds(10));
        await _checkpoints.WriteRound(1, Cancellation);
        Assert.Equal(EtcdError.LeaderChanged, (await Assert.ThrowsAsync<EtcdException>(() => _checkpoints.Clear([_lease]))).Error);
        Assert.True(_lease.MayHaveCheckpoint);
    }

    [Fact]
    public async Task An_earlier_term_writes_no_checkpoint()
    {
        await new LeaseCheckpoints(_log.Term - 1, _timers, () => [], _log).WriteRound(1, Cancellation);
        Assert.Equal(0, Stored());
    }

    [Fact]
    public async Task An_id_that_is_being_granted_gets_no_checkpoint()
    {
        _granting.Add(Id);
        await _checkpoints.WriteRound(1, Cancellation);
        Assert.Equal(0, Stored());
    }

    [Fact]
    public async Task After_an_outage_a_lease_restarts_from_its_checkpoint()
    {
        await _checkpoints.WriteRound(1, Cancellation);
        _timers.RenewAll();
        Assert.Equal(TimeSpan.FromSeconds(40), _timers.Remaining(_lease));
    }

    [Fact]
    public void A_checkpoint_sees_the_unpublished_grants_and_revocations_before_it()
    {
        _log.EndTerm();
        var index = _replica.State.AppliedIndex;
        _replica.Apply(index + 1, new CommitsRecord(2, [], [new(Id, 0), new(Id + 1, 50)]));
        _replica.Apply(index + 2, new LeaseCheckpointRecord(_log.Term, [(Id, 40), (Id + 1, 30)]));
        _replica.Publish();
        using var view = _replica.View();
        Assert.Equal([new StoredLease(Id + 1, 50, 30)], view.Leases());
    }

    // The log's thread calls this before each group.
    private int VersionOnceRunning()
    {
        _logRuns.Wait(CancellationToken.None);
        return _clusterVersion;
    }

    private long Stored()
    {
        using var view = _replica.View();
        return Assert.Single(view.Leases()).RemainingSeconds;
    }
}
