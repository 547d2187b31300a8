using Granary.Log.Segments;
using Granary.Replication.Engines;
using Granary.Replication.Raft;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;
using Granary.Replication.Roles;
using Granary.Storage.Stores.Memory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Raft.Tests;

/// <summary>The engine's timeouts follow the clock in its options.</summary>
public sealed class TimeoutTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("granary-raft-");
    private readonly FakeTimeProvider _clock = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    // One of two founders. It has no address of the other, so there is never a leader.
    private RaftEngineOptions Options => new()
    {
        Directory = new RaftDirectory(Path.Combine(_home.FullName, "raft")),
        Name = "a",
        PeerUrls = ["http://127.0.0.1:2380"],
        InitialCluster = new InitialCluster([("a", ["http://127.0.0.1:2380"]), ("b", [])]),
        Journal = static path => new SegmentLogOptions { Directory = path, SegmentBytes = 1 << 20, MaxRecordBytes = 64 << 10 },
        Times = new ClusterTimes { ElectionTimeout = TimeSpan.FromMinutes(10) },
    };

    [Fact]
    public void The_default_clock_counts_suspended_time() => Assert.Same(BootClock.Instance, Options.Clock);

    [Fact]
    public async Task A_request_without_a_leader_fails_when_the_clock_passes_its_timeout()
    {
        using var store = new MemoryStore();
        using var port = new PeerPort([]);
        using var engine = await RaftEngine.Start(Options with { Clock = _clock }, port, store, NullLoggerFactory.Instance, Cancellation);
        var listing = engine.Members.List();
        _clock.Advance(Options.Times.RequestTimeout);
        Assert.False(listing.IsCompleted);

        _clock.Advance(TimeSpan.FromTicks(1));
        await Assert.ThrowsAsync<EngineUnavailableException>(() => listing.WaitAsync(Generous, Cancellation));
    }

    [Fact]
    public void A_full_witness_stops_limiting_writes_when_its_report_expires()
    {
        var witnesses = new WitnessLogs(TimeSpan.FromMinutes(7), _clock, NullLogger.Instance);
        witnesses.Record(3, new WitnessLog { Bytes = 100, LimitBytes = 100 });
        _clock.Advance(TimeSpan.FromMinutes(6));
        Assert.Equal(0, witnesses.FreeBytes);
        _clock.Advance(TimeSpan.FromMinutes(1));
        Assert.Equal(long.MaxValue, witnesses.FreeBytes);
    }

    public void Dispose() => _home.Delete(recursive: true);
}
