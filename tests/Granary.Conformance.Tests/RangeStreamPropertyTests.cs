using Google.Protobuf;
using Grpc.Core;
using static Granary.Conformance.Tests.Requests;

namespace Granary.Conformance.Tests;

/// <summary>The chunks of a random RangeStream, joined, equal etcd's Range at the moment the stream started, whatever happens while it is read.</summary>
public sealed class RangeStreamPropertyTests(DefaultPair pair) : ConformanceTest(pair), IClassFixture<DefaultPair>
{
    private const string SeedVariable = "GRANARY_RANGE_STREAM_SEED";
    private const int Keys = 300;

    private enum Disturbance
    {
        None,
        Writes,
        Compaction,
        Cancellation,
    }

    [Theory]
    [InlineData(20, 40)]

    // A range is then larger than all buffers between server and client, so the server is still reading when the disturbance comes.
    [InlineData(40_000, 4)]
    public async Task Chunks_equal_etcds_range(int valueBytes, int quickCases)
    {
        if (!Subject.IsGranary)
        {
            return;
        }

        var seed = Seeds.Next(SeedVariable);
        var random = new Random(seed);
        var (revision, compacted) = (Start, Start);
        foreach (var keys in Enumerable.Range(0, Keys).Chunk(20))
        {
            revision = (await Same(Txn(then: [.. keys.Select(key => Put(Key(key), Value()))]))).Header.Revision;
        }

        for (var number = 0; number < Tier.Count(quickCases, full: 10 * quickCases); number++)
        {
            var request = NextRequest();
            var expected = await Calls.Invoke(Pair.Etcd, request, Cancellation);
            await Check(request, expected, (Disturbance)(number % 4));
            await Write();
        }

        async Task Check(RangeRequest request, Answer expected, Disturbance disturbance)
        {
            var joined = new RangeResponse();
            using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
            using var call = new KV.KVClient(Pair.Subject.Calls).RangeStream(request, cancellationToken: cancellation.Token);
            try
            {
                for (var chunks = 0; await call.ResponseStream.MoveNext(Cancellation); chunks++)
                {
                    Assert.Null(joined.Header);
                    joined.MergeFrom(call.ResponseStream.Current.RangeResponse);
                    if (chunks == 0)
                    {
                        await Disturb(disturbance, cancellation);
                    }
                }

                Assert.True(expected == Answer.Of(joined), $"{Rendering.Of(request)} with {disturbance}: {joined.Kvs.Count} key-values, count {joined.Count}, more {joined.More}");
            }
            catch (RpcException error) when (expected.Message is RangeResponse whole)
            {
                // An interrupted stream fails, after a prefix of the result. It never ends as if it were complete.
                Assert.True((disturbance, error.StatusCode) is (Disturbance.Compaction, StatusCode.OutOfRange) or (Disturbance.Cancellation, StatusCode.Cancelled), $"{error.Status}");
                Assert.Equal(whole.Kvs.Take(joined.Kvs.Count), joined.Kvs);
            }
            catch (RpcException error)
            {
                Assert.Equal((expected, 0), (Answer.Of(error), joined.Kvs.Count));
            }
        }

        async Task Disturb(Disturbance disturbance, CancellationTokenSource cancellation)
        {
            if (disturbance == Disturbance.Cancellation)
            {
                await cancellation.CancelAsync();
            }
            else if (disturbance != Disturbance.None)
            {
                await Write();
            }

            if (disturbance == Disturbance.Compaction)
            {
                await Same(Compact(compacted = revision, physical: true));
            }
        }

        async Task Write()
        {
            var first = random.Next(Keys);
            await Same(Delete(Key(first), Key(first + random.Next(1, 6))));
            IMessage[] puts = [.. Enumerable.Range(0, 8).Select(_ => random.Next(Keys)).Distinct().Select(key => Put(Key(key), Value()))];
            revision = (await Same(Txn(then: puts))).Header.Revision;
        }

        RangeRequest NextRequest()
        {
            var isWhole = valueBytes > 1000 || random.Next(3) == 0;
            var first = isWhole ? 0 : random.Next(Keys);
            return Range(
                Key(first),
                isWhole ? "\0" : random.Next(8) == 0 ? "" : Key(random.Next(first, Keys + 10)),
                limit: random.GetItems<long>([0, 0, 0, 1, 10, 11, 30, random.Next(Keys + 10)], 1)[0],
                revision: random.Next(2) == 0 ? 0 : random.NextInt64(compacted - 1, revision + 2),
                serializable: random.Next(4) == 0,
                keysOnly: random.Next(5) == 0,
                countOnly: random.Next(10) == 0);
        }

        string Value() => new((char)random.Next('a', 'z'), random.Next(valueBytes));

        static string Key(int number) => $"k{number:D3}";
    }
}
