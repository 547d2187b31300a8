using System.Collections.Concurrent;
using System.Diagnostics;
using Google.Protobuf;
using Granary.Grains.KeyRanges;
using Granary.Grains.Tests.Cluster;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Grains.Tests.KeyRanges;

/// <summary>Cancellation and trace context reach the leader's grain from a follower.</summary>
public sealed class KeyRangeGrainTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_queued_write_that_its_caller_cancels_is_never_written()
    {
        await using var silos = await TwoSilos.Start();
        using var caller = new CancellationTokenSource();

        await AssertQueuedWriteIsDropped(silos, caller.Cancel, caller.Token);
    }

    [Fact]
    public async Task A_queued_write_whose_deadline_passes_is_never_written()
    {
        await using var silos = await TwoSilos.Start();
        var time = new FakeTimeProvider();
        using var deadline = new CancellationTokenSource(TimeSpan.FromSeconds(5), time);

        await AssertQueuedWriteIsDropped(silos, () => time.Advance(TimeSpan.FromSeconds(5)), deadline.Token);
    }

    [Fact]
    public async Task A_write_in_flight_returns_at_its_deadline_and_is_still_written()
    {
        await using var silos = await TwoSilos.Start();
        using var calls = new InstrumentSum(silos.Leader.GetRequiredService<KeyRangeMetrics>().ActiveCalls);
        var time = new FakeTimeProvider();
        using var deadline = new CancellationTokenSource(TimeSpan.FromSeconds(5), time);
        silos.Log.Stall();
        var put = silos.Put("in flight", deadline.Token);
        await silos.Log.Stalled.WaitAsync(TwoSilos.Timeout, Cancellation);
        await TwoSilos.WaitUntil("the leader counts the call", () => calls.Value == 1);

        time.Advance(TimeSpan.FromSeconds(5));

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => put.WaitAsync(TwoSilos.Timeout, Cancellation));
        await TwoSilos.WaitUntil("the call ends on the leader while the log is stalled", () => calls.Value == 0);
        silos.Log.Resume();
        await silos.Put("last", Cancellation);
        Assert.Equal(["in flight", "last"], await silos.Keys());
    }

    [Fact]
    public async Task The_span_of_a_forwarded_write_outlives_its_canceled_call_and_shows_the_commit()
    {
        await using var silos = await TwoSilos.Start();
        using var request = new Activity("request") { ActivityTraceFlags = ActivityTraceFlags.Recorded }.Start();
        var spans = new ConcurrentQueue<Activity>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == GrainTrace.SourceName,

            // The listener is process-wide, and other tests run concurrently.
            Sample = (ref options) => options.Parent.TraceId == request.TraceId ? ActivitySamplingResult.AllDataAndRecorded : ActivitySamplingResult.None,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);

        using var call = GrainTrace.StartCall("IKeyRangeGrain/Put");
        using var calls = new InstrumentSum(silos.Leader.GetRequiredService<KeyRangeMetrics>().ActiveCalls);
        using var caller = new CancellationTokenSource();
        silos.Log.Stall();
        var put = silos.Put("traced", caller.Token);
        await silos.Log.Stalled.WaitAsync(TwoSilos.Timeout, Cancellation);
        await TwoSilos.WaitUntil("the leader counts the call", () => calls.Value == 1);
        await caller.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => put.WaitAsync(TwoSilos.Timeout, Cancellation));
        await TwoSilos.WaitUntil("the call ends on the leader", () => calls.Value == 0);
        silos.Log.Resume();
        await TwoSilos.WaitUntil("the write's span ends", () => spans.Any(static span => span.OperationName == "write"));

        var write = Assert.Single(spans, static span => span.OperationName == "write");
        Assert.Equal(("committed", true), (write.GetTagItem("granary.write.outcome"), write.GetTagItem("granary.write.canceled")));
        Assert.Equal(call!.SpanId, write.ParentSpanId);
        Assert.Null(write.Parent);
    }

    [Fact]
    public async Task On_a_pipelined_log_a_write_waits_only_for_the_batches_with_its_keys()
    {
        await using var silos = await TwoSilos.Start();
        using var calls = new InstrumentSum(silos.Leader.GetRequiredService<KeyRangeMetrics>().ActiveCalls);
        silos.Log.IsPipelined = true;
        silos.Log.Stall();
        var first = silos.Put("a", Cancellation);
        await silos.Log.Stalled.WaitAsync(TwoSilos.Timeout, Cancellation);

        var sameKey = silos.Range.Put(new PutRequest { Key = ByteString.CopyFromUtf8("a"), PrevKv = true }, Caller.Server, Cancellation)
            .AsTask();
        await TwoSilos.WaitUntil("the leader has both calls", () => calls.Value == 2);
        var otherKey = silos.Put("b", Cancellation);
        await TwoSilos.WaitUntil("a second batch is in flight", () => silos.Log.Appends == 2);
        var fromB = new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("aa"), RangeEnd = ByteString.CopyFromUtf8("c") };
        var deletion = silos.Range.DeleteRange(fromB, Caller.Server, null, Cancellation).AsTask();
        await TwoSilos.WaitUntil("the leader has all calls", () => calls.Value == 4);
        silos.Log.Resume();

        Assert.Equal((await first).Header.Revision, (await sameKey).PrevKv.ModRevision);
        Assert.Equal(1, (await deletion)!.Deleted);
        await otherKey;
        Assert.Equal(["a"], await silos.Keys());
    }

    /// <summary>Queues a write after a batch that the log holds up, cancels it, and checks that only its neighbors are written.</summary>
    private static async Task AssertQueuedWriteIsDropped(TwoSilos silos, Action cancel, CancellationToken cancellationToken)
    {
        var metrics = silos.Leader.GetRequiredService<KeyRangeMetrics>();
        using var queued = new InstrumentSum(metrics.Queued);
        using var canceled = new InstrumentSum(metrics.Cancelled);
        silos.Log.Stall();
        var first = silos.Put("first", Cancellation);
        await silos.Log.Stalled.WaitAsync(TwoSilos.Timeout, Cancellation);
        var put = silos.Put("canceled", cancellationToken);
        await TwoSilos.WaitUntil("the write is queued on the leader", () => queued.Value == 1);

        cancel();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => put.WaitAsync(TwoSilos.Timeout, Cancellation));
        await TwoSilos.WaitUntil("the cancellation reaches the leader", () => canceled.Value == 1);
        silos.Log.Resume();
        await first;
        await silos.Put("last", Cancellation);
        Assert.Equal(["first", "last"], await silos.Keys());
    }
}
