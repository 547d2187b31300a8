using System.Diagnostics;
using System.Globalization;
using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;

namespace Granary.Server.Tests.Watches;

/// <summary>
/// Deletes very many keys while many watchers are active. A watcher of those keys receives every deletion at one revision, in fragments.
/// The server holds only a few fragments at a time, and an immediate compaction loses no events. GRANARY_DELETED_KEYS sets the number of
/// keys.
/// </summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Linux)]
public sealed class WatchedDeletionTests
{
    private const int PutsPerTxn = 128;
    private const int WatchersElsewhere = 10_000;
    private const long MaxBytesAboveIdle = 256L << 20;

    private static readonly int Keys = int.Parse(Environment.GetEnvironmentVariable("GRANARY_DELETED_KEYS") ?? "1000000", CultureInfo.InvariantCulture);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Watchers_receive_every_key_in_fragments_and_memory_stays_bounded(bool isOfLease)
    {
        await using var server = await ServerMemory.Start(Cancellation, "--max-txn-ops=128");
        var kv = new KV.KVClient(server.Channel);
        var lease = isOfLease ? 7 : 0;
        if (isOfLease)
        {
            await new Lease.LeaseClient(server.Channel)
                .LeaseGrantAsync(new LeaseGrantRequest { ID = lease, TTL = 3600 }, cancellationToken: Cancellation);
        }

        await Parallel.ForEachAsync(
            Enumerable.Range(0, Keys / PutsPerTxn),
            new ParallelOptions { MaxDegreeOfParallelism = 64, CancellationToken = Cancellation },
            async (part, stop) =>
            {
                var txn = new TxnRequest();
                for (var i = 0; i < PutsPerTxn; i++)
                {
                    txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = Key((part * PutsPerTxn) + i), Value = Key(i), Lease = lease } });
                }

                await kv.TxnAsync(txn, cancellationToken: stop);
            });
        var there = Keys / PutsPerTxn * PutsPerTxn;

        using var call = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
        await Create(new WatchCreateRequest { Key = Key(0), RangeEnd = Key(100_000_000), Fragment = true });
        await Create(new WatchCreateRequest { Key = Key(there - 5), RangeEnd = Key(100_000_000), Fragment = true, PrevKv = true });
        for (var i = 0; i < WatchersElsewhere; i++)
        {
            await Create(new WatchCreateRequest { Key = Bytes($"elsewhere/{i}"), RangeEnd = i % 2 == 0 ? ByteString.Empty : Bytes($"elsewhere/{i}x") });
        }

        // First fills the store's cache, which has its own bound.
        Assert.Equal(
            there,
            (await kv.RangeAsync(
                new RangeRequest { Key = Key(0), RangeEnd = Key(100_000_000), CountOnly = true }, cancellationToken: Cancellation)).Count);
        var idle = ServerMemory.Resident(server);
        ServerMemory.ForgetPeak(server);
        var start = Stopwatch.GetTimestamp();
        var revision = isOfLease
            ? (await new Lease.LeaseClient(server.Channel).LeaseRevokeAsync(
                new LeaseRevokeRequest { ID = lease }, cancellationToken: Cancellation)).Header.Revision
            : (await kv.DeleteRangeAsync(
                new DeleteRangeRequest { Key = Key(0), RangeEnd = Key(100_000_000) }, cancellationToken: Cancellation)).Header.Revision;
        await kv.CompactAsync(new CompactionRequest { Revision = revision }, cancellationToken: Cancellation);
        var after = (await kv.PutAsync(new PutRequest { Key = Bytes("elsewhere/1") }, cancellationToken: Cancellation)).Header.Revision;
        await kv.CompactAsync(new CompactionRequest { Revision = after }, cancellationToken: Cancellation);

        var told = 0L;
        var fragments = 0;
        var last = ByteString.Empty;
        var others = new List<WatchResponse>();
        var (isWhole, isSmallWhole) = (false, false);
        while (!isWhole || !isSmallWhole || others.Count == 0)
        {
            Assert.True(await call.ResponseStream.MoveNext(Cancellation), "the watch ended");
            var response = call.ResponseStream.Current;
            Assert.False(response.Canceled, $"{response} after {told} events and {Stopwatch.GetElapsedTime(start)}");
            if (response.WatchId > 1)
            {
                others.Add(response);
                continue;
            }

            foreach (var change in response.Events)
            {
                Assert.Equal((Event.Types.EventType.Delete, revision), (change.Type, change.Kv.ModRevision));
                if (response.WatchId == 0)
                {
                    Assert.True(last.Span.SequenceCompareTo(change.Kv.Key.Span) < 0, "out of order, or twice");
                    last = change.Kv.Key;
                    told++;
                }
                else
                {
                    Assert.Equal(change.Kv.Key, change.PrevKv.Key);
                }
            }

            fragments += response.Fragment ? 1 : 0;
            isWhole |= response.WatchId == 0 && !response.Fragment;
            isSmallWhole |= response.WatchId == 1 && !response.Fragment;
        }

        var peak = ServerMemory.Peak(server);
        TestContext.Current.TestOutputHelper!.WriteLine(
            $"{told} events in {fragments} fragments, {Stopwatch.GetElapsedTime(start).TotalSeconds:F1} s, {(peak - idle) >> 20} MiB above {idle >> 20} MiB");
        Assert.Equal(there, told);
        Assert.True(fragments > there / 20_000, $"{fragments} fragments");
        Assert.Equal((1, after), (others.Count, Assert.Single(others[0].Events).Kv.ModRevision));
        Assert.True(peak - idle < MaxBytesAboveIdle, $"{peak - idle} bytes above {idle}");

        async Task Create(WatchCreateRequest request)
        {
            await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = request }, Cancellation);
            Assert.True(await call.ResponseStream.MoveNext(Cancellation));
            Assert.True(call.ResponseStream.Current.Created);
        }
    }

    private static ByteString Key(int number) => Bytes($"key/{number:D9}");
}
