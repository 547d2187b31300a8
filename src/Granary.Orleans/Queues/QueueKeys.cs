using System.Globalization;
using Granary.Client;

namespace Granary.Orleans.Queues;

/// <summary>The keys of a provider: its number of queues, their entries, and its dead letters.</summary>
/// <remarks>An entry's key ends with the size of its value, so that a producer can measure a backlog from the keys alone.</remarks>
internal sealed class QueueKeys(string serviceId, string provider)
{
    // For an entry's key, and what the store and the reading silo keep about it.
    private const int OverheadBytes = 256;

    private readonly string _prefix = $"orleans/{Uri.EscapeDataString(serviceId)}/queues/{Uri.EscapeDataString(provider)}/";

    public string QueueCount => $"{_prefix}count";

    public string DeadLetters => $"{_prefix}dead/";

    /// <summary>The bytes that an entry counts for in the backlog.</summary>
    public static long BacklogBytesOf(Bytes key)
    {
        var size = key.Span[(key.Span.LastIndexOf((byte)'-') + 1)..];
        return OverheadBytes + (int.TryParse(size, NumberStyles.None, CultureInfo.InvariantCulture, out var bytes) ? bytes : 0L);
    }

    public KeyRange EntriesOf(int queue) => KeyRange.Prefix($"{_prefix}{queue}/");

    public Bytes NewEntry(int queue, int valueBytes) => $"{_prefix}{queue}/{Guid.CreateVersion7():N}-{valueBytes}";

    /// <summary>The key is the same if the delivery fails again on another silo, and sorts by the order of publication.</summary>
    public string DeadLetter(KeyValue entry, int index, Guid subscription)
    {
        var name = entry.Key.ToString()[_prefix.Length..].Replace('/', '-');
        return $"{DeadLetters}{entry.CreateRevision:x16}-{name}-{index:x8}-{subscription:N}";
    }
}
