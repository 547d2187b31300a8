using System.Buffers;
using CsCheck;
using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.Reads;
using Granary.Mvcc.Errors;

namespace Granary.Grains.Tests.KeyRanges;

/// <summary>Which calls may start a large response, which wait, and how reservations are released.</summary>
public sealed class ResponseBudgetTests
{
    private const long Small = ResponseReservation.SmallBytes;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_huge_response_waits_until_enough_has_been_sent_and_a_page_passes_it()
    {
        var budget = new ResponseBudget(100 * Small, maxReading: 2);
        var slow = Read(budget, 110);
        var (huge, admitted) = Wait(budget, 50);
        var (later, _) = Wait(budget, 50);
        Assert.True(budget.IsContended);
        Read(budget, 10).Dispose();

        slow.ReleaseSent(10 * Small);
        Assert.False(huge.IsTaken);
        slow.ReleaseSent(1);
        await admitted;
        Assert.False(later.IsTaken);
    }

    [Fact]
    public async Task A_page_that_outgrows_its_space_is_discarded_and_passes_when_the_others_have_left()
    {
        var budget = new ResponseBudget(100 * Small, maxReading: 2);
        Read(budget, 100);
        var other = Read(budget, 15);
        using var page = new ResponseReservation(budget, copies: 1) { EncodedKeyValues = new ResponseChunks(budget.Chunks) };
        page.Reserve(10 * Small);
        page.EncodedKeyValues.Write("partial"u8);

        Assert.Throws<RetryException>(() => page.Reserve(11 * Small));

        Assert.Equal((115 * Small, 0), (budget.Bytes, page.EncodedKeyValues.Bytes));
        var admitted = page.WaitForMemory(Cancellation);
        Assert.False(page.IsTaken);
        other.Dispose();
        await admitted;
    }

    [Fact]
    public async Task A_named_store_waits_at_half_of_the_budget_and_contends_with_others_only_for_all_of_it()
    {
        var silo = new ResponseBudget(100 * Small, maxReading: 10);
        var greedy = silo.ForStore();
        var held = Read(greedy, 50);
        var (_, admitted) = Wait(greedy, 20);
        Read(silo.ForStore(), 20);
        Assert.Equal((true, false), (greedy.IsContended, silo.IsContended));
        Read(silo, 30);
        Assert.True(silo.IsContended);
        held.Dispose();
        await admitted;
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

    [Theory]
    [InlineData(1, 20)]
    [InlineData(8, 500)]
    public async Task A_wait_for_another_reader_is_no_reason_to_evict_a_slow_client(int maxReading, int mebibytes)
    {
        var budget = new ResponseBudget(1000 * Small, maxReading);
        using var first = new ResponseReservation(budget, copies: 1);
        first.Reserve(mebibytes * Small);
        var (_, admitted) = Wait(budget, 20);
        Assert.False(budget.IsContended);
        first.EndReading();
        await admitted;
    }

    [Fact]
    public async Task A_full_queue_rejects_the_next_request_and_an_abandoned_one_frees_its_slot_and_reserves_nothing()
    {
        var budget = new ResponseBudget(Small, maxReading: 10, maxWaiting: 1);
        var first = Read(budget, 2);
        var (left, _) = Wait(budget, 2);
        Assert.Equal(EtcdError.TooManyRequests, (await Assert.ThrowsAsync<EtcdException>(() => Wait(budget, 2).Admitted)).Error);
        left.Dispose();
        Assert.Throws<OperationCanceledException>(() => left.Reserve(5 * Small));
        var (_, admitted) = Wait(budget, 3);
        first.Dispose();
        await admitted;
        Assert.Equal(3 * Small, budget.Bytes);
    }

    [Fact]
    public void Memory_is_bounded_and_is_released_eventually_and_no_request_keeps_waiting() =>
        Gen.Select(Gen.Int[0, 3], Gen.Int[0, 7], Gen.Long[2, 300]).Array[1, 60].Seeded().Sample(actions =>
        {
            const long MaxBytes = 1L << 40;
            var budget = new ResponseBudget(MaxBytes, maxReading: 2);
            var ballast = Read(budget, (MaxBytes / Small) - 200);
            var calls = new ResponseReservation?[8];
            foreach (var (action, at, size) in actions.Where(step => calls[step.Item2] is null or { IsTaken: true }))
            {
                if (action < 2)
                {
                    var call = calls[at] ??= new ResponseReservation(budget, copies: 1);
                    var failure = Record.Exception(() => call.Reserve((action == 0 ? size : 2 + (size % 10)) * Small));
                    _ = failure is null ? null : call.WaitForMemory(Cancellation);
                }
                else if (action == 2)
                {
                    calls[at]?.EndReading();
                }
                else
                {
                    calls[at]?.Dispose();
                    calls[at] = null;
                }

                Assert.InRange(budget.Bytes, 0, MaxBytes + ((300 + (8 * 16)) * Small));
            }

            // Each completed call admits others, until none is left.
            while (Array.Find(calls, static call => call is { IsTaken: true }) is { } done)
            {
                done.Dispose();
            }

            ballast.ReleaseSent(MaxBytes);
            Assert.Equal((0L, 0), (budget.Bytes, budget.WaitingCount));
        }, iter: 2000);

    private static ResponseReservation Read(ResponseBudget budget, long mebibytes)
    {
        var reservation = new ResponseReservation(budget, copies: 1);
        reservation.Reserve(mebibytes * Small);
        reservation.EndReading();
        return reservation;
    }

    private static (ResponseReservation Reservation, Task Admitted) Wait(ResponseBudget budget, int mebibytes)
    {
        var reservation = new ResponseReservation(budget, copies: 1);
        Assert.Throws<RetryException>(() => reservation.Reserve(mebibytes * Small));
        return (reservation, reservation.WaitForMemory(Cancellation).WaitAsync(Generous, Cancellation));
    }
}
