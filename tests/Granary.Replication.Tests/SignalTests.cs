namespace Granary.Replication.Tests;

public sealed class SignalTests
{
    private readonly Signal _signal = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void A_task_completes_only_with_a_later_change()
    {
        var earlier = _signal.Next;
        _signal.Notify();
        Assert.Equal((true, false), (earlier.IsCompleted, _signal.Next.IsCompleted));
    }

    [Fact]
    public async Task An_earlier_change_ends_one_wait_and_cancellation_the_next()
    {
        _signal.Notify();
        await Wait(Cancellation);
        using var soon = new CancellationTokenSource(TimeSpan.FromMilliseconds(50));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Wait(soon.Token));
    }

    private Task Wait(CancellationToken cancellationToken) =>
        Task.Run(() => _signal.Wait(2 * Generous, cancellationToken), Cancellation).WaitAsync(Generous, Cancellation);
}
