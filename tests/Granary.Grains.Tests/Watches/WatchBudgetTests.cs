using Google.Protobuf;
using Granary.Grains.Watches;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Grains.Tests.Watches;

/// <summary>The bound on the events that all send buffers hold together.</summary>
public sealed class WatchBudgetTests
{
    private const int Large = 100_000;

    private readonly WatchBudget _budget = new(maxBytes: Large / 2);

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
    public void Small_events_pass_while_large_ones_wait_in_line()
    {
        var (holder, first, second) = (Stream(), Stream(), Stream());
        Assert.True(holder.TryOffer(Events(Large)));
        Assert.False(first.TryOffer(Events(Large)));
        Assert.False(second.TryOffer(Events(Large)));
        Assert.True(second.TryOffer(Events(100)));

        Drain(holder);
        Assert.False(holder.TryOffer(Events(Large)));
        Assert.Equal((true, false), (Drain(first), Drain(second)));
        Assert.True(first.TryOffer(Events(Large)));
        first.Close();
        Assert.Equal((true, false), (Drain(second), Drain(holder)));
    }

    [Fact]
    public async Task A_stalled_stream_is_evicted_only_when_another_waits()
    {
        var (stalled, healthy) = (Stream(), Stream());
        Assert.True(stalled.TryOffer(Events(Large)));
        for (var check = 0; check < 2 * WatchSendBuffer.ChecksUntilStalled; check++)
        {
            Assert.False(stalled.CheckProgress());
        }

        Assert.False(healthy.TryOffer(Events(Large)));
        Assert.True(stalled.CheckProgress());
        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<EtcdException>(() => stalled.Evicted)).Error.Code);
        Assert.True(Drain(healthy));
        Assert.True(healthy.TryOffer(Events(Large)));
    }

    private static OutgoingResponse Events(int valueBytes)
    {
        var put = new Event { Kv = new KeyValue { Value = ByteString.CopyFrom(new byte[valueBytes]) } };
        return new OutgoingResponse(new WatchResponse { Events = { put } }, valueBytes);
    }

    // Returns whether the hub would be notified.
    private static bool Drain(WatchSendBuffer stream)
    {
        var resumes = false;
        for (var isTaken = true; isTaken;)
        {
            isTaken = stream.TryTake(out _, out _, out var hasSpaceAgain);
            resumes |= hasSpaceAgain;
        }

        return resumes;
    }

    private WatchSendBuffer Stream() => new(1 << 20, requiresLeader: false, _budget);
}
