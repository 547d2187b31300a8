using Google.Protobuf;
using Granary.Api.Traffic;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Api.Tests;

/// <summary>The rates of a named store, on virtual time.</summary>
public sealed class ThrottleTests
{
    private static readonly TimeSpan MaxDelay = TimeSpan.FromSeconds(5);
    private static readonly PutRequest Put = new() { Key = ByteString.CopyFromUtf8("key") };
    private static readonly RangeRequest List = new() { Key = ByteString.CopyFromUtf8("a"), RangeEnd = ByteString.CopyFromUtf8("b") };
    private static readonly RangeResponse Megabyte = new() { Kvs = { new KeyValue { Value = ByteString.CopyFrom(new byte[1_000_000]) } } };

    private readonly FakeTimeProvider _time = new();
    private readonly StoreTraffic _traffic;

    public ThrottleTests() => _traffic = new StoreTraffic(_time);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Calls_above_the_rate_proceed_in_order_and_those_too_late_are_rejected_when_their_time_is_up()
    {
        _traffic.Limit(requestsPerSecond: 1, bytesPerSecond: 0);
        var calls = Enumerable.Range(0, 10).Select(_ => Admit(Put)).ToList();
        for (var admitted = 2; admitted <= 6; admitted++)
        {
            await Task.WhenAll(calls[..admitted]).WaitAsync(Generous, Cancellation);
            Assert.DoesNotContain(calls[admitted..], static call => call.IsCompleted);
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        await calls[6].WaitAsync(Generous, Cancellation);
        foreach (var late in calls[7..])
        {
            Assert.Equal(EtcdError.TooManyRequests, (await Assert.ThrowsAsync<EtcdException>(() => late)).Error);
        }

        Assert.Equal((5, 3), (_traffic.Delayed, _traffic.Rejected));

        // The rejected calls have left no debt.
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(Admit(Put).IsCompletedSuccessfully);
    }

    [Fact]
    public async Task A_burst_of_lists_starts_a_few_and_their_responses_delay_the_others()
    {
        _traffic.Limit(requestsPerSecond: 0, bytesPerSecond: 1_000_000);
        var lists = Enumerable.Range(0, 100).Select(_ => Admit(List)).ToList();
        Assert.Equal(4, lists.Count(static list => list.IsCompleted));
        var turns = await Task.WhenAll(lists[..4]);
        Array.ForEach(turns, static turn => turn.Charge(Megabyte));

        var put = Admit(Put);
        _time.Advance(TimeSpan.FromSeconds(2.9));
        Assert.False(put.IsCompleted);
        _time.Advance(TimeSpan.FromSeconds(0.2));
        await put.WaitAsync(Generous, Cancellation);
        turns[0].Dispose();
        await lists[4].WaitAsync(Generous, Cancellation);
        Assert.False(lists[5].IsCompleted);
    }

    [Fact]
    public async Task A_canceled_call_returns_its_tokens_and_a_change_of_the_limit_ends_all_delays()
    {
        _traffic.Limit(requestsPerSecond: 1, bytesPerSecond: 0);
        await Task.WhenAll(Admit(Put), Admit(Put));
        using var canceling = new CancellationTokenSource();
        var canceled = _traffic.Throttle!.Admit(Put, MaxDelay, canceling.Token).AsTask();
        await canceling.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => canceled);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(Admit(Put).IsCompletedSuccessfully);

        var waiting = Enumerable.Range(0, 20).Select(_ => Admit(Put)).ToList();
        _traffic.Limit(requestsPerSecond: 0, bytesPerSecond: 0);
        await Task.WhenAll(waiting).WaitAsync(Generous, Cancellation);
        Assert.Null(_traffic.Throttle);
    }

    [Fact]
    public void The_waiting_requests_are_bounded()
    {
        _traffic.Limit(requestsPerSecond: 1, bytesPerSecond: 0);
        var large = new PutRequest { Value = Megabyte.Kvs[0].Value };
        var calls = Enumerable.Range(0, 200).Select(_ => Admit(large)).ToList();
        Assert.InRange(calls.Count(static call => !call.IsCompleted), 60, 70);
        Assert.True(calls[^1].IsFaulted);
    }

    [Fact]
    public async Task Delayed_events_proceed_one_by_one()
    {
        _traffic.Limit(requestsPerSecond: 0, bytesPerSecond: 100_000);
        var events = Enumerable.Range(0, 104).Select(_ => _traffic.Throttle!.PaceResponse(1000, Cancellation).AsTask());
        var delayed = events.Where(static sent => !sent.IsCompleted).ToList();
        _time.Advance(TimeSpan.FromMilliseconds(15));
        await delayed[0].WaitAsync(Generous, Cancellation);
        Assert.False(delayed[^1].IsCompleted);
    }

    [Fact]
    public async Task Delayed_calls_proceed_in_groups()
    {
        _traffic.Limit(requestsPerSecond: 100, bytesPerSecond: 0);
        var delayed = Enumerable.Range(0, 107).Select(_ => Admit(Put)).Where(static call => !call.IsCompleted).ToList();
        _time.Advance(TimeSpan.FromMilliseconds(49));
        Assert.DoesNotContain(delayed, static call => call.IsCompleted);
        _time.Advance(TimeSpan.FromMilliseconds(1));
        await Task.WhenAll(delayed[..4]).WaitAsync(Generous, Cancellation);
        Assert.False(delayed[^1].IsCompleted);
    }

    [Fact]
    public async Task Slow_lists_delay_no_read_of_one_key()
    {
        _traffic.Limit(requestsPerSecond: 0, bytesPerSecond: 1_000_000);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => Admit(List)));
        Assert.False(Admit(new DeleteRangeRequest { Key = List.Key, RangeEnd = List.RangeEnd, PrevKv = true }).IsCompleted);
        Assert.True(Admit(new RangeRequest { Key = List.Key }).IsCompletedSuccessfully);
    }

    [Fact]
    public async Task A_call_that_the_request_rate_rejects_returns_its_bytes()
    {
        _traffic.Limit(requestsPerSecond: 1, bytesPerSecond: 10_000);
        await Task.WhenAll(Admit(Put), Admit(Put));
        var rejected = _traffic.Throttle!.Admit(new PutRequest { Value = Megabyte.Kvs[0].Value }, TimeSpan.Zero, Cancellation);
        await Assert.ThrowsAsync<EtcdException>(rejected.AsTask);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(Admit(Put).IsCompletedSuccessfully);
    }

    [Theory]
    [InlineData(10_000)]
    [InlineData(100_000)]
    [InlineData(2_000_000)]
    public async Task Events_for_many_watchers_delay_a_call_by_less_than_a_second(int bytes)
    {
        _traffic.Limit(requestsPerSecond: 0, bytesPerSecond: 1_000_000);
        var events = Enumerable.Range(0, 1000).Select(_ => _traffic.Throttle!.PaceResponse(bytes, Cancellation).AsTask()).ToList();
        Assert.InRange(events.Count(static sent => sent.IsCompleted), 1_000_000 / bytes, (1_000_000 / bytes) + 1);
        var put = Admit(Put);
        _time.Advance(TimeSpan.FromSeconds(1));
        await put.WaitAsync(Generous, Cancellation);
    }

    [Fact]
    public async Task Many_new_watchers_delay_a_call_by_less_than_a_second_and_no_login()
    {
        _traffic.Limit(requestsPerSecond: 10, bytesPerSecond: 0);
        var watchers = Enumerable.Range(0, 1000).Select(_ => _traffic.Throttle!.PaceRequest(Cancellation).AsTask()).ToList();
        Assert.Equal(11, watchers.Count(static watcher => watcher.IsCompleted));
        var put = Admit(Put);
        Assert.Equal(10, Enumerable.Range(0, 20).Count(_ => Admit(new AuthenticateRequest()).IsCompleted));
        _time.Advance(TimeSpan.FromSeconds(1));
        await put.WaitAsync(Generous, Cancellation);
    }

    [Theory]
    [InlineData("health", true)]
    [InlineData("/tenant/registry/health", true)]
    [InlineData("/registry/configmaps/default/health", false)]
    public async Task Only_a_health_check_passes_a_debt(string key, bool passes)
    {
        _traffic.Limit(requestsPerSecond: 0, bytesPerSecond: 10_000);
        (await Admit(Put)).Charge(Megabyte);
        Assert.Equal(passes, Admit(new RangeRequest { Key = ByteString.CopyFromUtf8(key) }).IsCompleted);
    }

    private Task<Throttle.Turn> Admit(IMessage request) => _traffic.Throttle!.Admit(request, MaxDelay, Cancellation).AsTask();
}
