using System.Collections.Concurrent;

namespace Granary.Client.Connections;

/// <summary>
/// Cancels calls when they time out, when their caller cancels, or when the client is disposed of. Token sources and their timers are
/// pooled.
/// </summary>
internal sealed class CallEnds : IDisposable
{
    // The pool size: more than the number of concurrent calls in almost any program.
    private const int Most = 1024;

    private readonly ConcurrentBag<CancellationTokenSource> _unused = [];
    private readonly CancellationTokenSource _closing = new();
    private int _count;

    /// <summary>Whether the client was disposed of.</summary>
    public bool IsClosing => _closing.IsCancellationRequested;

    /// <summary>Starts a call. The caller must dispose of the result.</summary>
    /// <param name="timeout">The timeout of the call.</param>
    /// <param name="connectTimeout">The timeout until <see cref="CallEnd.IsConnected"/> is called.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    public CallEnd Begin(TimeSpan timeout, TimeSpan connectTimeout, CancellationToken cancellationToken)
    {
        if (_unused.TryTake(out var source))
        {
            Interlocked.Decrement(ref _count);
        }
        else
        {
            source = new CancellationTokenSource();
        }

        source.CancelAfter(connectTimeout > TimeSpan.Zero && connectTimeout < timeout ? connectTimeout : timeout);
        return new CallEnd(this, source, Environment.TickCount64 + (long)timeout.TotalMilliseconds, Ending(source, _closing.Token), Ending(source, cancellationToken));
    }

    /// <summary>
    /// Cancels all calls. The source is not disposed of, because calls in progress still read it to learn why they ended.
    /// </summary>
    public void Dispose() => _closing.Cancel();

    private static CancellationTokenRegistration Ending(CancellationTokenSource source, CancellationToken cause) =>
        cause.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), source);

    private void Return(CancellationTokenSource source)
    {
        if (Volatile.Read(ref _count) < Most && source.TryReset())
        {
            Interlocked.Increment(ref _count);
            _unused.Add(source);
        }
        else
        {
            source.Dispose();
        }
    }

    /// <summary>The cancellation of one call.</summary>
    public readonly struct CallEnd(
        CallEnds all, CancellationTokenSource source, long until, CancellationTokenRegistration closing, CancellationTokenRegistration caller) : IDisposable
    {
        public CancellationToken Token => source.Token;

        /// <summary>Signals that the call has a connection, so the full call timeout applies from now on.</summary>
        public void IsConnected() => source.CancelAfter((int)Math.Clamp(until - Environment.TickCount64, 0, int.MaxValue));

        public void Dispose()
        {
            closing.Dispose();
            caller.Dispose();
            all.Return(source);
        }
    }
}
