namespace Granary.Replication.Roles;

/// <summary>
/// The time of an event's last occurrence, on a clock that keeps running while the machine is suspended. It is thread-safe.
/// </summary>
/// <param name="clock">Replaces that clock in a test.</param>
public sealed class LastSeen(TimeProvider? clock = null)
{
    private readonly TimeProvider _clock = clock ?? BootClock.Instance;

    // long.MinValue means that the event never occurred or was reset.
    private long _at = long.MinValue;

    /// <summary>Records that the event occurred now.</summary>
    public void Mark() => Interlocked.Exchange(ref _at, _clock.GetTimestamp());

    /// <summary>Discards the last occurrence.</summary>
    public void Forget() => Interlocked.Exchange(ref _at, long.MinValue);

    /// <summary>Whether the event occurred within the given time.</summary>
    public bool IsWithin(TimeSpan time) => RemainderOf(time) > TimeSpan.Zero;

    /// <summary>What is left of a time that started with the event; zero or less if it has passed.</summary>
    public TimeSpan RemainderOf(TimeSpan time) =>
        Interlocked.Read(ref _at) is not long.MinValue and var at ? time - _clock.GetElapsedTime(at) : TimeSpan.Zero;
}
