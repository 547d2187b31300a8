using CsCheck;
using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.Reads;
using Granary.Mvcc.Errors;

namespace Granary.Grains.Tests.KeyRanges;

/// <summary>Which calls may start a large response, which wait, and how reservations are released.</summary>
public sealed class ResponseBudgetTests
{
    private const long Small = ResponseBudget.SmallBytes;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_reservation_without_memory_waits_for_a_release_and_precedes_later_ones()
    {
        var budget = new ResponseBudget(8 * Small, maxReading: 10);
        var first = new ResponseReservation(budget);
        Assert.True(first.TryTake());
        first.GrowTo(4 * Small);
        Assert.Equal(8 * Small, budget.Bytes);

        using var second = new ResponseReservation(budget);
        Assert.False(second.TryTake());
        var waiting = second.Take(Cancellation);
        using var third = new ResponseReservation(budget);
        var behind = third.Take(Cancellation);
        Assert.Equal(2, budget.WaitingCount);
        first.Dispose();
        await waiting;
        await behind;
        Assert.Equal(4 * Small, budget.Bytes);
        Assert.True(second.TryTake());
    }

    [Fact]
    public async Task A_reservation_that_is_released_while_it_waits_takes_nothing()
    {
        var budget = new ResponseBudget(8 * Small, maxReading: 1);
        ResponseReservation first = new(budget), second = new(budget);
        Assert.True(first.TryTake());
        var waiting = second.Take(Cancellation);
        second.Dispose();
        first.Dispose();
        await waiting;
        Assert.Equal(0, budget.Bytes);
    }

    [Fact]
    public async Task A_named_store_waits_at_half_of_the_budget_and_does_not_hold_up_another()
    {
        var silo = new ResponseBudget(8 * Small, maxReading: 10);
        var greedy = silo.ForStore();
        var held = new ResponseReservation(greedy);
        Assert.True(held.TryTake());
        held.GrowTo(2 * Small);
        using var further = new ResponseReservation(greedy);
        var waiting = further.Take(Cancellation);

        var other = new ResponseReservation(silo.ForStore());
        Assert.True(other.TryTake());
        other.GrowTo(2 * Small);
        using var third = new ResponseReservation(silo.ForStore());
        Assert.False(third.TryTake());
        var passing = third.Take(Cancellation);
        other.Dispose();
        await passing;
        Assert.False(further.IsTaken);
        held.Dispose();
        await waiting;
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public void Another_stores_response_contends_only_for_the_whole_budget(int heldMebibytes, bool isContended)
    {
        var silo = new ResponseBudget(8 * Small, maxReading: 10);
        var other = silo.ForStore();
        using var half = new ResponseReservation(other);
        using var held = new ResponseReservation(silo);
        Assert.True(half.TryTake() && held.TryTake());
        half.GrowTo(2 * Small);
        held.GrowTo(heldMebibytes * Small);
        Assert.False(silo.IsContended);

        using var waiting = new ResponseReservation(other);
        Assert.False(waiting.Take(Cancellation).IsCompleted);

        Assert.True(other.IsContended);
        Assert.Equal(isContended, silo.IsContended);
    }

    [Fact]
    public async Task A_named_store_gets_half_of_the_scan_slots()
    {
        using var silo = new ScanSlots(running: 2, maxWaiting: 10);
        using var greedy = silo.ForStore();
        using var other = silo.ForStore();
        var held = await greedy.Take(Cancellation);
        var further = greedy.Take(Cancellation).AsTask();
        Assert.False(further.IsCompleted);
        using var last = await other.Take(Cancellation);
        var ofDefault = silo.Take(Cancellation).AsTask();
        Assert.False(ofDefault.IsCompleted);

        held.Dispose();
        (await ofDefault).Dispose();
        (await further).Dispose();
    }

    [Fact]
    public async Task Concurrent_reads_are_limited_however_much_memory_is_free()
    {
        var budget = new ResponseBudget(1000 * Small, maxReading: 1);
        using var first = new ResponseReservation(budget);
        Assert.True(first.TryTake());
        using var second = new ResponseReservation(budget);
        Assert.False(second.TryTake());
        var waiting = second.Take(Cancellation);
        first.EndReading();
        await waiting;
        first.EndReading();
        using var third = new ResponseReservation(budget);
        Assert.False(third.TryTake());
    }

    [Fact]
    public async Task A_full_queue_rejects_the_next_request_and_a_canceled_one_frees_its_slot()
    {
        var budget = new ResponseBudget(Small, maxReading: 10, maxWaiting: 1);
        var first = new ResponseReservation(budget);
        Assert.True(first.TryTake());
        using var leaving = new CancellationTokenSource();
        using var left = new ResponseReservation(budget);
        var waiting = left.Take(leaving.Token);
        using var more = new ResponseReservation(budget);
        Assert.Equal(EtcdError.TooManyRequests, (await Assert.ThrowsAsync<EtcdException>(() => more.Take(Cancellation))).Error);
        await leaving.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        Assert.Equal(0, budget.WaitingCount);
        var late = more.Take(Cancellation);
        first.Dispose();
        await late;
    }

    [Fact]
    public void An_abandoned_response_is_canceled_and_reserves_nothing()
    {
        var budget = new ResponseBudget(100 * Small, maxReading: 1);
        var share = new ResponseReservation(budget);
        Assert.True(share.TryTake());
        share.Dispose();
        Assert.Throws<OperationCanceledException>(() => share.GrowTo(5 * Small));
        share.Dispose();
        share.EndReading();
        Assert.Equal(0, budget.Bytes);
        using var other = new ResponseReservation(budget);
        Assert.True(other.TryTake());
    }

    [Fact]
    public void All_memory_is_released_eventually_and_no_request_keeps_waiting() =>
        Gen.Select(Gen.Int[0, 3], Gen.Int[0, 7], Gen.Long[1, 6]).Array[1, 60].Seeded().Sample(actions =>
        {
            var budget = new ResponseBudget(6 * Small, maxReading: 3);
            var calls = new (ResponseReservation Share, Task Taken)?[8];
            foreach (var (action, at, size) in actions)
            {
                switch (action)
                {
                    case 0 when calls[at] is null:
                        var share = new ResponseReservation(budget);
                        calls[at] = (share, share.TryTake() ? Task.CompletedTask : share.Take(Cancellation));
                        break;
                    case 1 when calls[at] is { Share.IsTaken: true } reading:
                        reading.Share.GrowTo(size * Small);
                        break;
                    case 2 when calls[at] is { Share.IsTaken: true } read:
                        read.Share.EndReading();
                        break;
                    case 3 when calls[at] is { Share.IsTaken: true } sent:
                        sent.Share.Dispose();
                        calls[at] = null;
                        break;
                }
            }

            // Each completed call admits others, until none is left.
            while (Array.FindIndex(calls, static call => call is { Share.IsTaken: true }) is >= 0 and var done)
            {
                calls[done]!.Value.Share.Dispose();
                calls[done] = null;
            }

            Assert.All(calls, static call => Assert.Null(call));
            Assert.Equal((0L, 0), (budget.Bytes, budget.WaitingCount));
        }, iter: 2000);

    [Theory]
    [InlineData(4, 8)]
    [InlineData(400, 1)]
    public void Several_pages_are_read_at_a_time_unless_they_are_huge(int mebibytes, int admitted)
    {
        var budget = new ResponseBudget(1000 * Small, maxReading: 1);
        Assert.Equal(admitted, Enumerable.Range(0, 20).Count(_ => new ResponseReservation(budget).TryTake(mebibytes * Small)));
    }

    [Fact]
    public void Only_one_underestimated_page_may_exceed_the_budget()
    {
        var budget = new ResponseBudget(1000 * Small, maxReading: 1);
        using ResponseReservation first = new(budget), second = new(budget);
        Assert.True(first.TryTake(2 * Small) && second.TryTake(2 * Small));
        first.Reserve(200 * Small);
        second.Reserve(200 * Small);
        first.Reserve(2000 * Small);
        Assert.Equal(EtcdError.TooManyRequests, Assert.Throws<EtcdException>(() => second.Reserve(300 * Small)).Error);
    }
}
