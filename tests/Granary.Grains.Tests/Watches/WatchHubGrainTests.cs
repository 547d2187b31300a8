using Google.Protobuf;
using Granary.Grains.Tests.Cluster;
using Granary.Grains.Watches;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Grains.Tests.Watches;

/// <summary>The follower's hub serves watchers from the follower's own replica.</summary>
public sealed class WatchHubGrainTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_commit_stream_delivers_a_write_to_a_watcher_on_the_follower()
    {
        await using var silos = await TwoSilos.Start();
        using var gaps = new InstrumentSum(silos.Follower.GetRequiredService<WatchMetrics>().Gaps);
        var client = new Client(silos, capacityBytes: 1 << 20);
        await client.Create(new WatchCreateRequest { Key = ByteString.CopyFromUtf8("watched") });
        Assert.True((await client.Read()).Created);

        await silos.Put("other", Cancellation);
        var put = await silos.Put("watched", Cancellation);

        var delivered = Assert.Single((await client.Read()).Events).Kv;
        Assert.Equal(("watched", put.Header.Revision), (delivered.Key.ToStringUtf8(), delivered.ModRevision));
        Assert.Equal(0, gaps.Value);
    }

    [Fact]
    public async Task A_group_that_overflows_the_feed_sends_no_watcher_to_catch_up()
    {
        await using var silos = await TwoSilos.Start();
        using var gaps = new InstrumentSum(silos.Follower.GetRequiredService<WatchMetrics>().Gaps);
        var client = new Client(silos, capacityBytes: 1 << 20);
        await client.Create(new WatchCreateRequest { Key = ByteString.CopyFromUtf8("watched") });
        Assert.True((await client.Read()).Created);

        using var view = silos.Leader.GetRequiredService<Replica>().View();
        var group = new BatchEvaluation(view);
        group.Write(Put("watched", 1).RequestPut, Caller.Server, Cancellation);
        for (var i = 0; i < 20; i++)
        {
            group.Write(Put($"large/{i}", 1 << 20).RequestPut, Caller.Server, Cancellation);
        }

        await silos.Log.Append(new CommitBatch(group, EvaluatedAt: 0, Term: 1, Ranges: [], Requests: []));
        var last = await silos.Put("watched", Cancellation);

        Assert.Equal(group.FirstRevision, (await client.Read()).Events[0].Kv.ModRevision);
        var streams = silos.Follower.GetRequiredService<WatchStreams>();
        await TwoSilos.WaitUntil("the hub has passed the group", () => streams.DeliveredRevision == last.Header.Revision);
        Assert.Equal(0, gaps.Value);
    }

    [Fact]
    public async Task Commits_that_match_no_watcher_cause_no_lag_and_delay_no_compaction()
    {
        await using var silos = await TwoSilos.Start();
        var client = new Client(silos, capacityBytes: 1 << 20);
        await client.Create(new WatchCreateRequest { Key = ByteString.CopyFromUtf8("watched") });
        var streams = silos.Follower.GetRequiredService<WatchStreams>();
        var pin = silos.Follower.GetRequiredService<Replica>().Pin;
        for (var i = 0; i < 3; i++)
        {
            var revision = (await silos.Put("other", Cancellation)).Header.Revision;
            await TwoSilos.WaitUntil("the hub has passed the commit", () => streams.DeliveredRevision == revision);
            Assert.True(pin.TryRemove(revision));
        }
    }

    [Fact]
    public async Task A_watcher_that_waited_for_fragments_catches_up_when_their_watcher_is_canceled()
    {
        await using var silos = await TwoSilos.Start();
        using var stalled = new InstrumentSum(silos.Follower.GetRequiredService<WatchMetrics>().Stalled);
        var txn = new TxnRequest { Success = { Put("large/1", 1 << 20), Put("large/2", 1 << 20), Put("small", 1) } };
        var revision = (await silos.Range.Txn(txn, Caller.Server, null, Cancellation))!.Header.Revision;
        var client = new Client(silos, capacityBytes: 1 << 10);
        await client.Create(new WatchCreateRequest
        {
            WatchId = 1,
            Key = ByteString.CopyFromUtf8("large/"),
            RangeEnd = ByteString.CopyFromUtf8("large0"),
            StartRevision = revision,
            Fragment = true,
        });
        await TwoSilos.WaitUntil("the first fragment fills the send buffer", () => stalled.Value == 1);
        await client.Create(new WatchCreateRequest { WatchId = 2, Key = ByteString.CopyFromUtf8("small"), StartRevision = revision });
        await TwoSilos.WaitUntil("the second watcher waits", () => stalled.Value == 2);

        // No commit follows, so nothing but the client's reads can restart the catch-up.
        await client.Cancel(1);

        Assert.True(await client.Read() is { WatchId: 1, Created: true });
        Assert.True(await client.Read() is { WatchId: 1, Fragment: true });
        Assert.True(await client.Read() is { WatchId: 1, Canceled: true });
        Assert.True(await client.Read() is { WatchId: 2, Created: true });
        Assert.Equal("small", Assert.Single((await client.Read()).Events).Kv.Key.ToStringUtf8());
    }

    private static RequestOp Put(string key, int valueBytes) =>
        new() { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(new byte[valueBytes]) } };

    /// <summary>A watch stream on the follower, which uses the hub as the facade does.</summary>
    private sealed class Client
    {
        private readonly WatchSendBuffer _sendBuffer;
        private readonly IWatchHubGrain _hub;
        private readonly long _stream;

        public Client(TwoSilos silos, int capacityBytes)
        {
            _sendBuffer = new WatchSendBuffer(capacityBytes, requiresLeader: false, silos.Follower.GetRequiredService<WatchBudget>());
            _stream = silos.Follower.GetRequiredService<WatchStreams>().Open(_sendBuffer);
            _hub = silos.Grains.GetGrain<IWatchHubGrain>(silos.Follower.GetRequiredService<ILocalSiloDetails>().SiloAddress.ToParsableString());
        }

        public ValueTask Create(WatchCreateRequest request) => _hub.Create(_stream, request, Caller.Server);

        public ValueTask Cancel(long watchId) => _hub.Cancel(_stream, watchId);

        public async Task<WatchResponse> Read()
        {
            await _sendBuffer.WaitToTake(Cancellation).WaitAsync(TwoSilos.Timeout, Cancellation);
            Assert.True(_sendBuffer.TryTake(out var outgoing, out _, out var hasSpaceAgain));
            if (hasSpaceAgain)
            {
                await _hub.Resume(_stream);
            }

            return outgoing.Response;
        }
    }
}
