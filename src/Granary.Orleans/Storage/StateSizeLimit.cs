using Granary.Client;
using Granary.Platform;

namespace Granary.Orleans.Storage;

/// <summary>Warns of a state that approaches the size limit, and refuses one that exceeds it.</summary>
internal sealed class StateSizeLimit(int chunkBytes, StoreFaultLog faults)
{
    private const int MaxChunks = 32;

    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly long _maxBytes = (long)MaxChunks * chunkBytes;

    public void Check(Bytes state, int bytes)
    {
        if (bytes > _maxBytes)
        {
            throw new ArgumentException(
                $"The state of {state} has {bytes} bytes, which exceeds the limit of {MaxChunks} chunks of " +
                $"{nameof(GranaryGrainStorageOptions.PieceBytes)} ({chunkBytes}) bytes each. Make it smaller, or raise that setting.");
        }

        if (bytes > _maxBytes / 2 && _warnings.TryPass(out var similar))
        {
            faults.ReportLargeState(state, bytes, _maxBytes, similar);
        }
    }
}
