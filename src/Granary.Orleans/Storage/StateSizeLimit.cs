using Granary.Client;
using Granary.Platform;

namespace Granary.Orleans.Storage;

/// <summary>Warns of a state that approaches the size limit, and refuses one that exceeds it.</summary>
/// <remarks>
/// Orleans retries the write of an event-sourced grain forever, without a delay and without logging why. So the refusals are logged here,
/// and those that follow a logged one are delayed.
/// </remarks>
internal sealed class StateSizeLimit(int chunkBytes, StoreFaultLog faults)
{
    private const int MaxChunks = 32;

    private static readonly TimeSpan RefusalDelay = TimeSpan.FromSeconds(5);

    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly MessageThrottle _refusals = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly long _maxBytes = (long)MaxChunks * chunkBytes;

    public async Task Check(Bytes state, int bytes, CancellationToken cancellationToken)
    {
        if (bytes <= _maxBytes)
        {
            if (bytes > _maxBytes / 2 && _warnings.TryPass(out var similar))
            {
                faults.ReportLargeState(state, bytes, _maxBytes, similar);
            }

            return;
        }

        var reason = $"The state of {state} has {bytes} bytes, which exceeds the limit of {MaxChunks} chunks of " +
            $"{nameof(GranaryGrainStorageOptions.PieceBytes)} ({chunkBytes}) bytes each. Make it smaller, or raise that setting.";
        if (_refusals.TryPass(out var suppressed))
        {
            faults.ReportOversizedState(reason, suppressed);
        }
        else
        {
            await Task.Delay(RefusalDelay, cancellationToken);
        }

        throw new ArgumentException(reason);
    }
}
