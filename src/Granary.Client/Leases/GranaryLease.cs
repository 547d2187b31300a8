using Granary.Client.Connections;
using Granary.Protos;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace Granary.Client;

/// <summary>
/// A lease that is kept alive in the background. Disposing of it revokes the lease, which deletes the keys attached to it.
/// </summary>
public sealed class GranaryLease : IAsyncDisposable
{
    private const string NotRenewed = "it was not renewed in time, because no server responded or this process was too busy";

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan MaxWait = TimeSpan.FromDays(1);
    private static readonly TimeSpan MaxMargin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxRevokeWait = TimeSpan.FromSeconds(10);

    private readonly ICalls _calls;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _disposing = new();
    private readonly CancellationTokenSource _lost = new();
    private readonly IDisposable _deadline;
    private readonly Task _renewing;

    // When the last successful grant or renewal was sent. The lease cannot expire earlier than one TTL after this.
    private long _renewedAt;
    private int _isLost;
    private int _isDisposed;
    private Thread? _signalingThread;
    private bool _isDisposedInCallback;
    private Task _monitoring = Task.CompletedTask;

    // The server reported that the lease is gone. A lease that is lost only by this client's clock may still exist.
    private volatile bool _isExpired;

    internal GranaryLease(ICalls calls, TimeProvider time, long id, TimeSpan timeToLive, long granted)
    {
        _calls = calls;
        _time = time;
        _renewedAt = granted;
        Id = id;
        TimeToLive = timeToLive;
        Lost = _lost.Token;
        _deadline = ExpiryWatchdog.Watch(() => Remaining, () => Lose(NotRenewed));
        _renewing = Task.Run(Renew);
    }

    /// <summary>The ID of the lease.</summary>
    public long Id { get; }

    /// <summary>The TTL that the server granted.</summary>
    public TimeSpan TimeToLive { get; }

    /// <summary>
    /// Canceled when the lease is or may be gone: it was revoked, or it could not be renewed within its TTL. In the second case the
    /// client's own clock cancels the token shortly before the server can expire the lease, even if the thread pool is busy.
    /// After a loss, callbacks run on a thread of their own, and may dispose of the lease.
    /// </summary>
    public CancellationToken Lost { get; }

    /// <summary>
    /// Throws if the lease is lost. It also checks the clock, so it detects an expiry while this process was paused. It cannot detect time
    /// during which the whole machine was suspended.
    /// </summary>
    /// <exception cref="LeaseLostException">The lease is lost.</exception>
    public void ThrowIfLost()
    {
        if (Remaining <= TimeSpan.Zero)
        {
            Lose(NotRenewed);
        }

        if (IsLost)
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

        // Work under this lease must be canceled before the next holder can start, so a callback does not delay the other ones.
        if (Thread.CurrentThread == _signalingThread)
        {
            _isDisposedInCallback = true;
            return;
        }

        Volatile.Write(ref _isLost, 1);
        RunCallbacks();
        await Release().ConfigureAwait(false);
    }

    internal ILogger Logger => _calls.Logger;

    /// <summary>Also signals <see cref="Lost"/> when a monitor completes.</summary>
    internal void LoseWhen(Func<CancellationToken, Task> monitor) => _monitoring = Task.Run(async () =>
    {
        await monitor(_disposing.Token).ConfigureAwait(false);
        Lose("the key of its lock or election is gone");
    });

    private bool IsLost => Volatile.Read(ref _isLost) != 0;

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
            while (!IsLost && await TryRenew().ConfigureAwait(false));
            Lose(_isExpired ? "it has expired or was revoked" : NotRenewed);
        }
        catch (Exception)
        {
            // This has no effect if the lease itself was disposed of.
            Lose("its client was disposed of");
        }
    }

    // A callback may block, or wait for this lease's disposal, so it can use neither the watchdog's thread nor a task of this class.
    private void Lose(string reason)
    {
        if (Interlocked.Exchange(ref _isLost, 1) == 0)
        {
            new Thread(() => SignalLoss(reason)) { IsBackground = true, Name = "Granary lease loss" }.UnsafeStart();
        }
    }

    private void SignalLoss(string reason)
    {
        // A logger may block or throw, so it runs elsewhere.
        _ = Task.Run(() => Logger.LeaseLost(Id, reason));
        _signalingThread = Thread.CurrentThread;
        RunCallbacks();
        if (_isDisposedInCallback)
        {
            _ = Release();
        }
    }

    private void RunCallbacks()
    {
        try
        {
            _lost.Cancel();
        }
        catch (AggregateException exception)
        {
            _ = Task.Run(() => Logger.LossCallbackFailed(Id, exception));
        }
    }

    private async Task Release()
    {
        _deadline.Dispose();
        await Task.WhenAll(_disposing.CancelAsync(), _renewing, _monitoring).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _disposing.Dispose();
        if (!_isExpired)
        {
            await Revoke().ConfigureAwait(false);
        }
    }

    private async Task Revoke()
    {
        using var timeout = new CancellationTokenSource(Min(TimeToLive, MaxRevokeWait), _time);
        var request = new LeaseRevokeRequest { ID = Id };
        try
        {
            await Retry.WhileThrottled(() => _calls.Invoke(UnaryMethods.LeaseRevoke, request, timeout.Token), timeout.Token)
                .ConfigureAwait(false);
        }
        catch (GranaryException exception) when (exception.StatusCode == StatusCode.NotFound)
        {
            // The lease is already gone.
        }
        catch (Exception exception) when (exception is GranaryException or OperationCanceledException or ObjectDisposedException)
        {
            Logger.LeaseNotRevoked(Id, exception.Message);
        }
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
                _isExpired = renewed.TTL <= 0;
                if (!_isExpired)
                {
                    Volatile.Write(ref _renewedAt, sentAt);
                }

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
