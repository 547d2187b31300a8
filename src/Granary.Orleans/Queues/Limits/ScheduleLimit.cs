using System.Diagnostics;
using Granary.Client;

namespace Granary.Orleans.Queues.Limits;

/// <summary>Decides whether the store takes another of this process's scheduled items. It is thread-safe.</summary>
/// <remarks>
/// As a <see cref="BacklogLimit"/> does, it adds its own writes to its last measurement, and can exceed the limit by a sixteenth if other
/// processes write too. A measurement can read a million keys, so the next one starts in the background before a write needs it.
/// </remarks>
/// <param name="measure">Returns the bytes of the scheduled items, and their limit for handlers.</param>
internal sealed class ScheduleLimit(Func<Task<(long Bytes, long Limit)>> measure)
{
    // Other producers leave handlers room, because a handler that cannot schedule holds its stream up.
    private const double OutsideShare = 0.75;

    private static readonly RangeOptions Page = new() { Limit = 10_000, OmitsCount = true };
    private static readonly TimeSpan MinValidity = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private Task _measuring = Task.CompletedTask;
    private (long Bytes, long Limit)? _last;

    // What this process has added since the last measurement began.
    private long _addedBytes;
    private long _measuredAt;
    private TimeSpan _validity;

    /// <summary>What an item counts for: its value and its two keys, which have about the same length.</summary>
    public static long BytesOf(Bytes timeKey, int valueBytes) => valueBytes + (2 * timeKey.Length);

    /// <summary>Adds up the items of all time keys in a range.</summary>
    public static async Task<long> Sum(IGranaryClient client, KeyRange times)
    {
        for (var bytes = 0L; ;)
        {
            var page = await client.RangeAsync(times, Page);
            bytes += page.KeyValues.Sum(static one => BytesOf(one.Key, TimeValue.Parse(one.Value).ItemBytes));
            if (!page.HasMore)
            {
                return bytes;
            }

            times = KeyRange.Between(page.KeyValues[^1].Key.Successor(), times.End);
        }
    }

    /// <summary>Counts the bytes and returns null, or returns why they are refused.</summary>
    /// <exception cref="GranaryException">The items cannot be measured.</exception>
    public async ValueTask<Refusal?> TryAdmit(long bytes, bool isOfHandler)
    {
        for (var hasWaited = false; ; hasWaited = true)
        {
            Task measuring;
            lock (_gate)
            {
                if (_last is var (measured, ofHandlers))
                {
                    var limit = isOfHandler ? ofHandlers : (long)(OutsideShare * ofHandlers);
                    if (measured + _addedBytes < limit && _addedBytes <= ofHandlers / 16)
                    {
                        _addedBytes += bytes;
                        _ = _addedBytes > ofHandlers / 32 ? StartMeasuring() : null;
                        return null;
                    }

                    if (measured + _addedBytes >= limit && (hasWaited || Stopwatch.GetElapsedTime(_measuredAt) < _validity))
                    {
                        return new Refusal(measured + _addedBytes, BytesOfStream: 0, limit);
                    }
                }

                measuring = StartMeasuring();
            }

            await measuring;
        }
    }

    private Task StartMeasuring()
    {
        var earlierBytes = _addedBytes;
        return _measuring = _measuring.IsCompleted ? Task.Run(() => Measure(earlierBytes)) : _measuring;
    }

    private async Task Measure(long earlierBytes)
    {
        var start = Stopwatch.GetTimestamp();
        var measured = await measure();
        lock (_gate)
        {
            _last = measured;
            _addedBytes -= earlierBytes;
            _measuredAt = Stopwatch.GetTimestamp();
            _validity = MinValidity + (10 * Stopwatch.GetElapsedTime(start));
        }
    }
}
