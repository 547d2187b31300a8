namespace Granary.Replication;

/// <summary>Limits a log message that clients or load can trigger at any rate to ten per second. It is thread-safe.</summary>
public sealed class MessageThrottle(TimeProvider time)
{
    private const int MessagesPerSecond = 10;

    private readonly Lock _gate = new();
    private long _secondStart = time.GetTimestamp();
    private int _written;
    private long _suppressed;

    /// <summary>Whether the message may be written.</summary>
    /// <param name="suffix">Text to append to it, which reports how many messages were suppressed before it; usually empty.</param>
    public bool TryPass(out string suffix)
    {
        lock (_gate)
        {
            if (time.GetElapsedTime(_secondStart) >= TimeSpan.FromSeconds(1))
            {
                (_secondStart, _written) = (time.GetTimestamp(), 0);
            }

            if (_written == MessagesPerSecond)
            {
                _suppressed++;
                suffix = "";
                return false;
            }

            suffix = _suppressed == 0 ? "" : $" ({_suppressed} similar messages were suppressed)";
            (_written, _suppressed) = (_written + 1, 0);
            return true;
        }
    }
}
