namespace Granary.Client;

/// <summary>Checks leases at their deadlines on its own thread. Timers need the thread pool, which the application may block.</summary>
internal static class ExpiryWatchdog
{
    private const int MaxWaitMilliseconds = 60_000;

    private static readonly object Gate = new();
    private static readonly SortedSet<Entry> Entries = new(Comparer<Entry>.Create(
        static (one, other) => one.Due != other.Due ? one.Due.CompareTo(other.Due) : one.Number.CompareTo(other.Number)));

    private static long _count;

    // When the thread wakes up next; null while there is no thread.
    private static long? _wakeUp;

    /// <summary>Calls <paramref name="expired"/> once no time remains, unless the result is disposed of. Neither may block.</summary>
    public static IDisposable Watch(Func<TimeSpan> remaining, Action expired)
    {
        lock (Gate)
        {
            var entry = new Entry(_count++, remaining, expired);
            Schedule(entry, remaining());
            if (_wakeUp is null)
            {
                new Thread(Run) { IsBackground = true, Name = "Granary leases" }.UnsafeStart();
                _wakeUp = entry.Due;
            }
            else if (entry.Due < _wakeUp)
            {
                Monitor.Pulse(Gate);
            }

            return entry;
        }
    }

    private static void Schedule(Entry entry, TimeSpan remaining)
    {
        entry.Due = Environment.TickCount64 + (long)Math.Clamp(remaining.TotalMilliseconds, 1, MaxWaitMilliseconds);
        Entries.Add(entry);
    }

    private static void Run()
    {
        while (NextExpired() is { } entry)
        {
            entry.Expired();
        }
    }

    // Returns null when no lease is left. Renewals do not involve this class: a renewed lease is found at its old deadline.
    private static Entry? NextExpired()
    {
        lock (Gate)
        {
            while (Entries.Min is { } first)
            {
                var wait = first.Due - Environment.TickCount64;
                if (wait > 0)
                {
                    _wakeUp = first.Due;
                    Monitor.Wait(Gate, (int)wait);
                    continue;
                }

                Entries.Remove(first);
                var remaining = first.Remaining();
                if (remaining <= TimeSpan.Zero)
                {
                    return first;
                }

                Schedule(first, remaining);
            }

            _wakeUp = null;
            return null;
        }
    }

    private sealed class Entry(long number, Func<TimeSpan> remaining, Action expired) : IDisposable
    {
        public long Number => number;

        public Func<TimeSpan> Remaining => remaining;

        public Action Expired => expired;

        public long Due { get; set; }

        public void Dispose()
        {
            lock (Gate)
            {
                Entries.Remove(this);
            }
        }
    }
}
