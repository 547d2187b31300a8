using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Server.Tests.Watches;

/// <summary>One deletion whose previous values exceed the server's heap, for a watcher that accepts no fragments.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class LargeRevisionTests : IAsyncLifetime
{
    private static readonly ByteString Value = Bytes(new string('v', 1_000_000));

    private readonly TestSupport.Server _server = TestSupport.Server.NotStarted(Product.Granary, "--quota-backend-bytes=4GiB");
    private AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _watch = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private KV.KVClient Kv => new(_server.Channel);

    public async ValueTask InitializeAsync()
    {
        _server.Variables["DOTNET_GCHeapHardLimit"] = $"{192 << 20:x}";
        await _server.StartAgain(Cancellation);
        _watch = new Watch.WatchClient(_server.Channel).Watch(cancellationToken: Cancellation);
    }

    public async ValueTask DisposeAsync()
    {
        _watch?.Dispose();
        await _server.DisposeAsync();
    }

    [Fact]
    public async Task It_arrives_in_one_response_despite_a_compaction()
    {
        await DeleteWatched(keys: 250);
        var later = await Kv.PutAsync(new PutRequest { Key = Bytes("big/later") }, cancellationToken: Cancellation);
        await Kv.CompactAsync(new CompactionRequest { Revision = later.Header.Revision }, cancellationToken: Cancellation);

        var deletions = (await Next()).Events;
        Assert.Equal(Enumerable.Range(0, 250).Select(KeyOf), deletions.Select(static deletion => deletion.Kv.Key));
        Assert.True(deletions.All(static deletion => deletion.PrevKv.Value == Value));
        Assert.Equal(later.Header.Revision, Assert.Single((await Next()).Events).Kv.ModRevision);
    }

    [Fact]
    public async Task Beyond_the_size_of_a_message_it_cancels_only_its_watcher()
    {
        await Create(new WatchCreateRequest { Key = Bytes("big/later") });
        await DeleteWatched(keys: 2150);

        var canceled = await Next();
        Assert.Equal((1, true, 0), (canceled.WatchId, canceled.Canceled, canceled.CompactRevision));
        Assert.Contains("watch with fragments", canceled.CancelReason, StringComparison.Ordinal);
        for (var i = 0; i < 2; i++)
        {
            await Kv.PutAsync(new PutRequest { Key = Bytes("big/later") }, cancellationToken: Cancellation);
            Assert.True(await Next() is { WatchId: 0, Events.Count: 1 });
        }
    }

    private static ByteString KeyOf(int number) => Bytes($"big/{number:D4}");

    private async Task DeleteWatched(int keys)
    {
        for (var i = 0; i < keys; i++)
        {
            await Kv.PutAsync(new PutRequest { Key = KeyOf(i), Value = Value }, cancellationToken: Cancellation);
        }

        var (start, end) = (Bytes("big/"), Bytes("big0"));
        await Create(new WatchCreateRequest { Key = start, RangeEnd = end, PrevKv = true });
        await Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = start, RangeEnd = end }, cancellationToken: Cancellation);
    }

    private async Task Create(WatchCreateRequest request)
    {
        await _watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = request }, Cancellation);
        Assert.True((await Next()).Created);
    }

    private async Task<WatchResponse> Next()
    {
        Assert.True(await _watch.ResponseStream.MoveNext(Cancellation).WaitAsync(Extended, Cancellation));
        return _watch.ResponseStream.Current;
    }
}
