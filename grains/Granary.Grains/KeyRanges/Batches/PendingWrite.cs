using System.Diagnostics;
using Google.Protobuf;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;

namespace Granary.Grains.KeyRanges.Batches;

/// <summary>
/// A write that waits for its batch, and then for its response. If the caller cancels before a batch takes it, it is guaranteed not to be written.
/// </summary>
internal sealed class PendingWrite : IDisposable
{
    private const int Queued = 0;
    private const int Taken = 1;
    private const int Left = 2;

    private readonly TaskCompletionSource<IMessage> _completion = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly IMessage _request;
    private readonly Caller _caller;
    private readonly ResponseReservation? _reservation;
    private readonly KeyRangeMetrics _metrics;
    private readonly CancellationToken _cancellationToken;
    private readonly CancellationTokenRegistration _registration;
    private int _state;
    private IMessage? _response;
    private Exception? _error;

    /// <param name="request">The write request.</param>
    /// <param name="caller">The caller that makes the request.</param>
    /// <param name="sizeBytes">The request's size in bytes.</param>
    /// <param name="grain">The grain that executes the write.</param>
    /// <param name="metrics">Counts the write if it is cancelled in the queue.</param>
    /// <param name="cancellationToken">A token that cancels the call.</param>
    /// <param name="reservation">The reservation for a response that may be large. If the budget is exhausted, the write has no effect and fails with a
    /// <see cref="RetryException"/>.</param>
    public PendingWrite(
        IMessage request, Caller caller, int sizeBytes, GrainId grain, KeyRangeMetrics metrics, CancellationToken cancellationToken, ResponseReservation? reservation = null)
    {
        _reservation = reservation;
        _metrics = metrics;
        _request = request;
        _caller = caller ?? throw new ArgumentNullException(nameof(caller), "A write must specify its caller.");
        SizeBytes = sizeBytes;
        Span = WriteSpan.Start(grain, cancellationToken);
        _cancellationToken = cancellationToken;
        _registration = cancellationToken.UnsafeRegister(static state => ((PendingWrite)state!).Leave(), this);
    }

    public IMessage Request => _request;

    public WriteOrigin? Origin => _caller.Origin;

    public int SizeBytes { get; }

    /// <summary>The number of optimistic attempts to evaluate it concurrently with the batches.</summary>
    public int Attempts { get; set; }

    /// <summary>The write's span; null if the request is not sampled.</summary>
    public WriteSpan? Span { get; }

    public ActivityContext Trace => Span?.Context ?? default;

    public Task<IMessage> Completion => _completion.Task;

    /// <summary>Takes the write into a batch. Returns false if its caller has canceled, in which case it must not be written.</summary>
    public bool TryTake()
    {
        // Another callback of the token may have sent the client its error before this write's callback runs.
        if (_cancellationToken.IsCancellationRequested)
        {
            Leave();
        }

        if (Interlocked.CompareExchange(ref _state, Taken, Queued) != Queued)
        {
            return false;
        }

        Span?.LeftQueue();
        return true;
    }

    /// <summary>
    /// Evaluates the request and keeps the result until the batch is committed. Returns false if it is too large for the batch.
    /// </summary>
    public bool TryEvaluate(BatchEvaluation evaluation)
    {
        _response = null;
        _error = null;
        evaluation.OnRead = _reservation?.NewCounter();
        using var span = GrainTrace.StartWork("evaluate", Trace);
        try
        {
            _response = evaluation.Write(_request, _caller, _cancellationToken);
            _reservation?.EndReading();
        }
        catch (BulkDeletionException)
        {
            return false;
        }
        catch (RetryException exception) when (exception.Reason == RetryReason.UsagePending)
        {
            // Other large responses must not wait for this write's retries.
            _reservation?.EndReading();
            _error = exception;
        }
        catch (Exception exception)
        {
            _error = exception;
        }

        return true;
    }

    /// <summary>Keeps an error in place of the result of an evaluation.</summary>
    public void Skip(Exception error) => (_response, _error) = (null, error);

    /// <summary>Completes the caller's task with the result of the evaluation.</summary>
    public void Respond()
    {
        Span?.End(_error switch
        {
            null => WriteSpan.Outcome.Committed,
            OperationCanceledException => WriteSpan.Outcome.Dropped,
            RetryException => WriteSpan.Outcome.Retried,
            _ => WriteSpan.Outcome.Rejected,
        });
        if (_response is not null)
        {
            _completion.TrySetResult(_response);
        }
        else if (_error is OperationCanceledException)
        {
            _completion.TrySetCanceled(_cancellationToken);
        }
        else
        {
            _completion.TrySetException(_error!);
        }
    }

    public void Fail(Exception exception)
    {
        if (exception is RetryException)
        {
            Span?.End(WriteSpan.Outcome.Retried);
        }

        EndSpanIfQueued();
        Span?.Fail(exception);
        _completion.TrySetException(exception);
    }

    public void Dispose()
    {
        _registration.Dispose();
        EndSpanIfQueued();
    }

    private void EndSpanIfQueued()
    {
        if (_state != Taken)
        {
            Span?.Dispose();
        }
    }

    private void Leave()
    {
        if (Interlocked.CompareExchange(ref _state, Left, Queued) == Queued)
        {
            _metrics.Cancelled.Add(1);
            Span?.End(WriteSpan.Outcome.Dropped);
        }

        // A write that is already in a batch continues. Its caller does not wait for it, because the log may be stalled.
        _completion.TrySetCanceled(_cancellationToken);
    }
}
