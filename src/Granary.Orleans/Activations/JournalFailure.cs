using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;
using Granary.Client;
using Orleans.Storage;

namespace Granary.Orleans.Activations;

/// <summary>Fails the calls of an event-sourced grain whose write can never succeed, or must not succeed later.</summary>
/// <remarks>
/// Orleans repeats such a write forever, and tells the grain nothing. A success would let the grain act on events that are not stored. So
/// the write never returns, the callers get its error, and the activation ends without waiting for either.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer and no wait handle.")]
internal sealed class JournalFailure
{
    private readonly CancellationTokenSource _failed = new();
    private ExceptionDispatchInfo? _refusal;

    /// <summary>A deactivation with this token stops waiting for the write when that is refused.</summary>
    public CancellationToken Token => _failed.Token;

    /// <summary>A retry is right after an outage or a conflict. After an expiry, it would apply the events to a new state.</summary>
    public static bool IsLasting(Exception failure, TrackedState state) => failure switch
    {
        InconsistentStateException conflict => state.IsLost || (conflict.StoredEtag is null && state.ExpiresAt is not null),
        GranaryException store => StoreFaultLog.IsOverLimit(store),
        _ => failure is not OperationCanceledException,
    };

    /// <summary>Returns a task that never completes.</summary>
    public Task<bool> EndActivation(Exception refusal)
    {
        _refusal ??= ExceptionDispatchInfo.Capture(refusal);
        _failed.Cancel();
        return new TaskCompletionSource<bool>().Task;
    }

    /// <summary>Runs one of the grain's methods until it ends, or until a write is refused.</summary>
    public async Task<T> Run<T>(Func<Task<T>> method)
    {
        try
        {
            _refusal?.Throw();
            return await method().WaitAsync(Token);
        }
        catch (OperationCanceledException) when (_refusal is not null)
        {
            _refusal.Throw();
            throw;
        }
    }
}
