using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>A new dead letter, as it is stored.</summary>
internal sealed partial class DeadLetterWrite
{
    private const int MaxErrorLength = 4000;

    private readonly QueueServices _services;
    private readonly StoredEntry _letter;

    public DeadLetterWrite(QueueServices services, QueuedMessage message, Guid subscription, string error, GrainId? subscriber = null)
    {
        _services = services;
        _letter = new StoredEntry(message.Stream, [message.Stored])
        {
            Subscription = subscription,
            Subscriber = subscriber?.ToString(),
            FailedAt = DateTimeOffset.UtcNow,
            Error = error[..Math.Min(error.Length, MaxErrorLength)],
        };

        // The size is in the key, so it must not depend on the error, which can differ on another silo.
        Charge = Charge.Of(message.Stream, message.Stored.Bytes + MaxErrorLength);
        Key = services.Keys.DeadLetter(message, subscription, Charge);
    }

    public string Key { get; }

    public Charge Charge { get; }

    public byte[] Serialize() => _services.Serializer.SerializeToArray(_letter);

    public void Report()
    {
        LogDeadLetter(_services.Logger, _letter.Subscription, _letter.Stream, Key, _letter.Error!.Split('\n')[0]);
        _services.Metrics.CountDeadLetter(_services.Name);
    }

    [LoggerMessage(2, LogLevel.Error, "Subscription {Subscription} has failed at an item of {Stream}. It is dead letter {Key}: {Reason}")]
    private static partial void LogDeadLetter(ILogger logger, Guid subscription, StreamId stream, string key, string reason);
}
