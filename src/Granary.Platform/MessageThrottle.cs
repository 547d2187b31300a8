namespace Granary.Platform;

/// <summary>Limits how often a log message is written. It is thread-safe.</summary>
/// <param name="time">The clock.</param>
/// <param name="interval">The length of a period, which starts with its first message.</param>
/// <param name="messages">The number of messages that pass in a period.</param>
public sealed class MessageThrottle(TimeProvider time, TimeSpan interval, int messages = 1)
{
    private readonly Lock _gate = new();
    private long _periodStart;
    private int _written;
    private long _suppressed;

    /// <summary>Passes ten messages per second, which suits a message that clients or load can trigger at any rate.</summary>
    public MessageThrottle(TimeProvider time)
        : this(time, TimeSpan.FromSeconds(1), messages: 10)
    {
    }

    /// <summary>Whether the message may be written.</summary>
    public bool TryPass() => TryPass(out _);

    /// <summary>Whether the message may be written.</summary>
    /// <param name="suffix">Text to append to it, which reports how many messages were suppressed before it; usually empty.</param>
    public bool TryPass(out string suffix)
    {
        lock (_gate)
        {
            if (_written == 0 || time.GetElapsedTime(_periodStart) >= interval)
            {
                _periodStart = time.GetTimestamp();
                _written = 0;
            }

            if (_written == messages)
            {
                _suppressed++;
                suffix = "";
                return false;
            }

            suffix = _suppressed == 0 ? "" : $" ({_suppressed} similar messages were suppressed)";
            _written++;
            _suppressed = 0;
            return true;
        }
    }
}
