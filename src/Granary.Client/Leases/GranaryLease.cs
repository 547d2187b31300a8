using Granary.Client.Connections;
using Granary.Protos;

namespace Granary.Client;

/// <summary>
/// A lease that is kept alive in the background. Disposing of it revokes the lease, which deletes the keys attached to it.
/// </summary>
public sealed class GranaryLease : IAsyncDisposable
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan MaxWait = TimeSpan.FromDays(1);
    private static readonly TimeSpan MaxMargin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxRevokeWait = TimeSpan.FromSeconds(10);

    private readonly ICalls _calls;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _disposing = new();
    private readonly CancellationTokenSource _lost = new();
    private readonly Task _renewing;

    // When the last successful grant or renewal was sent. The lease cannot expire earlier than one TTL after this.
    private long _renewedAt;
    private int _isDisposed;
    private Task _monitoring = Task.CompletedTask;

    // The server reported that the lease is gone. A lease that is lost only by this client's clock may still exist.
    private volatile bool _isExpired;

    internal GranaryLease(ICalls calls, TimeProvider time, long id, TimeSpan timeToLive, long granted)
    {
        (_calls, _time, Id, TimeToLive, _renewedAt) = (calls, time, id, timeToLive, granted);
        Lost = _lost.Token;
        _renewing = Task.Run(Renew);
    }

    /// <summary>The ID of the lease.</summary>
    public long Id { get; }

    /// <summary>The TTL that the server granted.</summary>
    public TimeSpan TimeToLive { get; }

    /// <summary>
    /// Canceled when the lease is or may be gone: it was revoked, or it could not be renewed within its TTL. In the second case the
    /// client's own clock cancels the token shortly before the server can expire the lease.
    /// </summary>
    public CancellationToken Lost { get; }

    /// <summary>
    /// Throws if the lease is lost. It also checks the clock, so it detects an expiry while this process was paused. It cannot detect time
    /// during which the whole machine was suspended.
    /// </summary>
    /// <exception cref="LeaseLostException">The lease is lost.</exception>
    public void ThrowIfLost()
    {
        if (Lost.IsCancellationRequested || Remaining <= TimeSpan.Zero)
        {
            throw new LeaseLostException(Id);
        }
    }

    /// <summary>Revokes the lease. If no server is reachable, the lease expires after its TTL.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
        {
            return;
        }

        await _disposing.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(_renewing, _monitoring).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // Work under this lease must be canceled before the next holder can start.
        await _lost.CancelAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!_isExpired)
        {
            using var timeout = new CancellationTokenSource(Min(TimeToLive, MaxRevokeWait), _time);
            try
            {
                await _calls.Invoke(UnaryMethods.LeaseRevoke, new LeaseRevokeRequest { ID = Id }, timeout.Token).ConfigureAwait(false);
            }
            catch (Exception exception) when (exception is GranaryException or OperationCanceledException or ObjectDisposedException)
            {
                // The lease is already gone, or will expire.
            }
        }

        _disposing.Dispose();
        _lost.Dispose();
    }

    /// <summary>Also signals <see cref="Lost"/> when a monitor completes.</summary>
    internal void LoseWhen(Func<CancellationToken, Task> monitor) => _monitoring = Task.Run(async () =>
    {
        await monitor(_disposing.Token).ConfigureAwait(false);

        // Not awaited, because a callback may dispose of this lease, which waits for this task.
        _ = _lost.CancelAsync();
    });

    // How much longer the holder may rely on the lease. A margin is subtracted, because signaling the loss takes time too.
    private TimeSpan Remaining => TimeToLive - Min(TimeToLive / 10, MaxMargin) - _time.GetElapsedTime(Volatile.Read(ref _renewedAt));

    private async Task Renew()
    {
        try
        {
            do
            {
                var wait = Min(TimeToLive / 3, MaxWait) - _time.GetElapsedTime(Volatile.Read(ref _renewedAt));
                await Task.Delay(wait > TimeSpan.Zero ? wait : TimeSpan.Zero, _time, _disposing.Token).ConfigureAwait(false);
            }
            while (await TryRenew().ConfigureAwait(false));
        }
        catch (OperationCanceledException) when (_disposing.IsCancellationRequested)
        {
            return;
        }
        catch (Exception)
        {
            // The client was disposed of, so the lease can no longer be renewed.
        }

        await _lost.CancelAsync().ConfigureAwait(false);
    }

    // Returns false if the lease is lost.
    private async Task<bool> TryRenew()
    {
        while (Remaining is var remaining && remaining > TimeSpan.Zero)
        {
            var sentAt = _time.GetTimestamp();
            try
            {
                var renewed = await _calls.Invoke(
                    UnaryMethods.LeaseKeepAlive, new LeaseKeepAliveRequest { ID = Id }, _disposing.Token, remaining).ConfigureAwait(false);
                Volatile.Write(ref _renewedAt, sentAt);
                _isExpired = renewed.TTL <= 0;
                return !_isExpired;
            }
            catch (GranaryException)
            {
                remaining = Remaining;
                if (remaining > TimeSpan.Zero)
                {
                    await Task.Delay(Min(RetryInterval, remaining), _time, _disposing.Token).ConfigureAwait(false);
                }
            }
        }

        return false;
    }

    private static TimeSpan Min(TimeSpan one, TimeSpan other) => one < other ? one : other;
}
