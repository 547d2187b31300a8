using Google.Protobuf;
using Granary.Grains.Responses;
using Granary.Grains.Watches;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Grains.Tests.Watches;

/// <summary>The bound on the events that all send buffers hold together.</summary>
public sealed class WatchBudgetTests
{
    private const int Large = 100_000;

    private readonly WatchBudget _budget = new(maxBytes: 3 * Large);

    [Fact]
    public void A_value_counts_once_for_all_streams_until_the_last_has_written_it()
    {
        var events = Events(Large);
        var streams = Enumerable.Range(0, 300).Select(_ => Stream()).ToList();
        Assert.All(streams, stream => Assert.True(stream.TryOffer(events)));
        Assert.Equal(Large, _budget.Bytes);

        streams.Skip(1).ToList().ForEach(static stream => Drain(stream));
        Assert.True(streams[0].TryTake(out _, out _, out _));
        Assert.Equal(Large, _budget.Bytes);
        Drain(streams[0]);
        Assert.Equal(0, _budget.Bytes);
    }

    [Fact]
    public void A_stream_leaves_half_of_the_budget_to_the_first_responses_of_others()
    {
        var greedy = Stream();
        Assert.True(greedy.TryOffer(Events(Large)));
        Assert.False(greedy.TryOffer(Events(Large)));
        Assert.True(Stream().TryOffer(Events(2 * Large)));

        Drain(greedy);
        Assert.True(greedy.TryOffer(Events(Large)));
    }

    [Fact]
    public void A_full_budget_neither_pauses_another_stream_nor_rejects_its_small_events()
    {
        var (holder, other) = (Stream(), Stream());
        Assert.True(holder.TryOffer(Events(3 * Large)));

        Assert.False(other.TryOffer(Events(Large)));
        Assert.True(other.HasSpace(watchId: 0));
        Assert.True(other.TryOffer(Events(100)));
    }

    [Fact]
    public async Task Only_a_stream_that_holds_scarce_memory_without_any_progress_is_evicted()
    {
        var streams = new WatchStreams(NoMetrics.Watches);
        var (stalled, slow) = (Open(Large), Open(Large));
        Open(bytes: 100);

        var evicted = 0;
        for (var round = 0; round < 3; round++)
        {
            evicted += Enumerable.Range(1, Stall.WatchSeconds - 1).Sum(_ => streams.EvictStalled());
            slow.Stall.RecordProgress();
        }

        Assert.Equal((1, true, Large), (evicted, stalled.Stall.Evicted.IsFaulted, _budget.Bytes));
        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<EtcdException>(() => stalled.Stall.Evicted)).Error.Code);

        WatchSendBuffer Open(int bytes)
        {
            var stream = Stream();
            streams.Open(stream);
            Assert.True(stream.TryOffer(Events(bytes)));
            return stream;
        }
    }

    private static OutgoingResponse Events(int valueBytes)
    {
        var put = new Event { Kv = new KeyValue { Value = ByteString.CopyFrom(new byte[valueBytes]) } };
        return new OutgoingResponse(new WatchResponse { Events = { put } }, valueBytes);
    }

    private static void Drain(WatchSendBuffer stream)
    {
        while (stream.TryTake(out _, out _, out _))
        {
            // Each take releases the previous response.
        }
    }

    private WatchSendBuffer Stream() => new(1 << 20, requiresLeader: false, _budget);
}
