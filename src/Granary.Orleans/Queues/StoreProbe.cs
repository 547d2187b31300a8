using System.Diagnostics;
using Granary.Client;
using Granary.Orleans.Queues.Limits;

namespace Granary.Orleans.Queues;

/// <summary>Tells the store's faults from those of a subscriber. It is thread-safe.</summary>
internal sealed class StoreProbe(IGranaryClient client, Bytes key)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Validity = TimeSpan.FromMilliseconds(250);

    // After an outage, calls that began during it still fail, and Orleans has to recover too.
    private static readonly TimeSpan RecoveryTime = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private Task<long?>? _reading;
    private long _startedAt;
    private long? _failedAt;

    /// <summary>
    /// Whether the store's outage or refusal may have caused a failure. An outage also shows as timeouts and as exceptions that hide their
    /// cause, so this asks the store too.
    /// </summary>
    public async Task<bool> MayHaveCaused(Exception failure)
    {
        if (IsOfStore(failure))
        {
            return true;
        }

        Task<long?> reading;
        lock (_gate)
        {
            if (_reading is null || (_reading.IsCompleted && Stopwatch.GetElapsedTime(_startedAt) >= Validity))
            {
                _startedAt = Stopwatch.GetTimestamp();
                _reading = Task.Run(TryReadRevision);
            }

            reading = _reading;
        }

        var revision = await reading;
        lock (_gate)
        {
            _failedAt = revision is null ? Stopwatch.GetTimestamp() : _failedAt;
            return _failedAt is { } failedAt && Stopwatch.GetElapsedTime(failedAt) < RecoveryTime;
        }
    }

    /// <summary>Returns the store's current revision, or null if the store does not respond.</summary>
    public async Task<long?> TryReadRevision()
    {
        using var timeout = new CancellationTokenSource(Timeout);
        try
        {
            return (await client.RangeAsync(key, new RangeOptions { CountOnly = true }, timeout.Token)).Revision;
        }
        catch (Exception exception) when (exception is GranaryException or OperationCanceledException)
        {
            return null;
        }
    }

    private static bool IsOfStore(Exception? failure) => failure switch
    {
        null => false,
        GranaryException store => store.IsTransient
            || store.Reason is FailureReason.StoreFull or FailureReason.PrefixFull
            || QueueLimits.IsRefusal(store),
        AggregateException several => several.InnerExceptions.Any(IsOfStore),
        _ => IsOfStore(failure.InnerException),
    };
}
