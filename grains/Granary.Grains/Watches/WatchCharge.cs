using System.Runtime.InteropServices;
using Granary.Protos;

namespace Granary.Grains.Watches;

/// <summary>What one response takes of the <see cref="WatchBudget"/>.</summary>
internal sealed class WatchCharge
{
    // Smaller key-values are counted for each response, which costs less than tracking them.
    private const int MinSharedBytes = 4 << 10;

    private readonly List<(KeyValue KeyValue, int Bytes)>? _shared;

    public WatchCharge(in OutgoingResponse response)
    {
        OwnBytes = response.SizeBytes;
        foreach (var @event in response.Response.Events)
        {
            foreach (var keyValue in (ReadOnlySpan<KeyValue?>)[@event.Kv, @event.PrevKv])
            {
                if (keyValue is null)
                {
                    continue;
                }

                var bytes = keyValue.Key.Length + keyValue.Value.Length;
                if (bytes >= MinSharedBytes)
                {
                    _shared ??= [];
                    _shared.Add((keyValue, bytes));
                    OwnBytes -= bytes;
                }
            }
        }
    }

    /// <summary>The large key-values, which other responses may hold too.</summary>
    public ReadOnlySpan<(KeyValue KeyValue, int Bytes)> Shared => CollectionsMarshal.AsSpan(_shared);

    /// <summary>The size of the rest.</summary>
    public int OwnBytes { get; }
}
