using System.Globalization;
using System.Security.Cryptography;
using Granary.Client;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>The keys of a provider: its numbers of queues, their entries and checkpoints, and its dead letters.</summary>
/// <remarks>The key of an entry or a dead letter ends with its <see cref="Charge"/>.</remarks>
internal sealed class QueueKeys(string serviceId, string provider)
{
    private const int GuidLength = 32;

    // A version 7 GUID starts with the milliseconds since 1970.
    private const int TimeLength = 12;

    private readonly string _prefix = $"{OrleansKeys.Queues(serviceId)}{Uri.EscapeDataString(provider)}/";

    /// <summary>The keys of all of the service's providers.</summary>
    public KeyRange OfService { get; } = KeyRange.Prefix(OrleansKeys.Queues(serviceId));

    /// <summary>The time keys of all of the service's scheduled items.</summary>
    public KeyRange TimesOfService { get; } = KeyRange.Prefix(OrleansKeys.DueTimes(serviceId));

    public string QueueCount => $"{_prefix}count";

    public string ReadQueueCount => $"{_prefix}count/read";

    public string DeadLetters => $"{_prefix}dead/";

    /// <summary>The prefix of each queue's <see cref="StoredFailures"/>. They do not count as a backlog.</summary>
    public string Failures { get; } = $"{OrleansKeys.Failures(serviceId)}{Uri.EscapeDataString(provider)}/";

    /// <summary>The entries and checkpoints of all queues. A colon is the character after the digits.</summary>
    public KeyRange Entries => KeyRange.Between($"{_prefix}0", $"{_prefix}:");

    /// <summary>The time at which the producer wrote an entry, by the producer's clock; null for a key of another form.</summary>
    public static DateTimeOffset? TimeOf(Bytes entry)
    {
        var name = entry.Span[(entry.Span.LastIndexOf((byte)'/') + 1)..];
        if (name.Length < GuidLength || !long.TryParse(name[..TimeLength], NumberStyles.AllowHexSpecifier, null, out var milliseconds))
        {
            return null;
        }

        return DateTimeOffset.FromUnixTimeMilliseconds(Math.Min(milliseconds, DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()));
    }

    /// <summary>Whether a key of any provider is that of a dead letter.</summary>
    public static bool IsDeadLetter(Bytes key) => key.Span[..key.Span.LastIndexOf((byte)'/')].EndsWith("/dead"u8);

    /// <summary>Stands for a stream in a key.</summary>
    public static string NameOf(StreamId stream) =>
        $"{Convert.ToHexStringLower(SHA256.HashData(stream.FullKey.Span), 0, GuidLength / 2)}-{stream.Namespace.Length}";

    public KeyRange EntriesOf(int queue) => KeyRange.Prefix($"{_prefix}{queue}/");

    /// <summary>Returns null for a key that is in no queue.</summary>
    public int? QueueOf(Bytes entry)
    {
        var folder = entry.ToString()[_prefix.Length..].Split('/')[0];
        return int.TryParse(folder, NumberStyles.None, CultureInfo.InvariantCulture, out var queue) ? queue : null;
    }

    public Bytes NewEntry(int queue, Charge charge) => $"{_prefix}{queue}/{Guid.CreateVersion7():N}-{charge.KeySuffix}";

    /// <summary>A queue's checkpoints and entries, which one watch can follow.</summary>
    /// <remarks>The period is the character before the slash, and the zero is the one after it.</remarks>
    public KeyRange AllOf(int queue) => KeyRange.Between($"{_prefix}{queue}.", $"{_prefix}{queue}0");

    public Bytes Checkpoint(int queue, StreamId stream) => $"{_prefix}{queue}.checkpoints/{NameOf(stream)}";

    /// <summary>The prefix of a subscription's <see cref="Handlers.Acknowledgement"/>s.</summary>
    public string Acknowledgements(int queue, StreamId stream, Guid subscription) =>
        $"{_prefix}{queue}.acks/{NameOf(stream)}/{subscription:N}/";

    /// <summary>The key is the same if the delivery fails again on another silo, and sorts by the order of publication.</summary>
    public string DeadLetter(QueuedMessage message, Guid subscription, Charge charge)
    {
        var entry = message.EntryKey.ToString()[_prefix.Length..].Split('-')[0].Replace('/', '-');
        var index = message.Token.EventIndex + message.Stored.OnlyItem.GetValueOrDefault();
        return $"{DeadLetters}{message.Token.SequenceNumber:x16}-{entry}-{index:x8}-{subscription:N}-{charge.KeySuffix}";
    }
}
