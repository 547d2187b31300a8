using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;

namespace Granary.Server.Tests.Watches;

/// <summary>A watch whose client does not read uses bounded memory, however much is written, and loses no events.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Linux)]
public sealed class SlowWatcherTests
{
    private const int Puts = 6000;
    private const int ValueBytes = 100_000;
    private const long MaxBytesAboveIdle = 320L << 20;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Unread_events_are_not_buffered_and_are_delivered_later()
    {
        await using var server = await ServerMemory.Start(Cancellation);
        var kv = new KV.KVClient(server.Channel);

        // First fills the buffers of the store and the log, which have their own bounds.
        await PutAll("before");
        var idle = ServerMemory.Resident(server);
        ServerMemory.ForgetPeak(server);

        using var channel = Channels.To(server.Address);
        using var call = new Watch.WatchClient(channel).Watch(cancellationToken: Cancellation);
        await call.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("key"), RangeEnd = Bytes("kez") } }, Cancellation);
        Assert.True(await call.ResponseStream.MoveNext(Cancellation));
        Assert.True(call.ResponseStream.Current.Created);
        await PutAll("key");

        var peak = ServerMemory.Peak(server);
        TestContext.Current.SendDiagnosticMessage($"{(peak - idle) >> 20} MiB above {idle >> 20} MiB");
        var told = new HashSet<ByteString>();
        var last = 0L;
        while (told.Count < Puts)
        {
            Assert.True(await call.ResponseStream.MoveNext(Cancellation));
            foreach (var change in call.ResponseStream.Current.Events)
            {
                Assert.True(change.Kv.ModRevision > last);
                last = change.Kv.ModRevision;
                Assert.True(told.Add(change.Kv.Key));
            }
        }

        Assert.True(peak - idle < MaxBytesAboveIdle, $"{(peak - idle) >> 20} MiB above {idle >> 20} MiB");

        async Task PutAll(string prefix) => await Parallel.ForEachAsync(
            Enumerable.Range(0, Puts),
            new ParallelOptions { MaxDegreeOfParallelism = 8, CancellationToken = Cancellation },
            async (number, stop) =>
            {
                var value = new byte[ValueBytes];
                Random.Shared.NextBytes(value);
                await kv.PutAsync(new PutRequest { Key = Bytes($"{prefix}/{number:D5}"), Value = ByteString.CopyFrom(value) }, cancellationToken: stop);
            });
    }
}
