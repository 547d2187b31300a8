using System.Diagnostics;
using System.Globalization;
using Granary.Client;
using Grpc.Core;

namespace Granary.Orleans.Batching;

/// <summary>A request that has joined a batch. Its timeout runs from then on, and covers the wait and the calls.</summary>
internal sealed class WaitingRequest<TRequest, TResult>(TRequest request, bool isWrite)
{
    private readonly TaskCompletionSource<TResult> _outcome = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _isSent;

    public TRequest Request => request;

    public Activity? Trace { get; } = Activity.Current;

    /// <summary>Canceled when the caller has canceled or timed out. <see cref="Wait"/> sets it.</summary>
    public CancellationToken Abandoned { get; private set; }

    /// <summary>Starts the timeout. Call it once, before the batch can be sent.</summary>
    public async Task<TResult> Wait(TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        using var abandoned = new CancellationTokenSource(timeout, time);
        using var link = cancellationToken.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), abandoned);
        Abandoned = abandoned.Token;
        try
        {
            return await _outcome.Task.WaitAsync(Abandoned).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (Abandoned.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var seconds = timeout.TotalSeconds.ToString("0.###", CultureInfo.InvariantCulture);
            var mayHaveHappened = isWrite && Volatile.Read(ref _isSent);
            throw new GranaryException($"The server did not respond within {seconds} s.", StatusCode.DeadlineExceeded, mayHaveHappened);
        }
    }

    /// <summary>Returns false if the request has been abandoned, and must not be sent.</summary>
    public bool TryMarkSent()
    {
        // The mark comes first, so a caller that times out either sees it, or has prevented the sending.
        Interlocked.Exchange(ref _isSent, true);
        return !Abandoned.IsCancellationRequested;
    }

    public void Complete(TResult result) => _outcome.SetResult(result);

    public void Fail(Exception exception)
    {
        // A caller that has left would not observe the exception.
        if (!Abandoned.IsCancellationRequested)
        {
            _outcome.TrySetException(exception);
        }
    }
}
