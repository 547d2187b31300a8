using System.Diagnostics;

namespace Granary.Grains.Usage;

/// <summary>A sample of the requests that this member's clients made in the last ten seconds. Each second has its own reservoir.</summary>
public sealed class RequestSamples
{
    public const int WindowSeconds = 10;

    private const int SamplesPerSecond = 512;

    private readonly Second?[] _seconds = new Second?[WindowSeconds];

    /// <summary>Counts a request, and describes it only if it is sampled.</summary>
    /// <param name="timestamp">The current <see cref="Stopwatch"/> timestamp.</param>
    /// <param name="state">Passed to <paramref name="describe"/>.</param>
    /// <param name="describe">Creates the sample.</param>
    public void Count<TState>(long timestamp, TState state, Func<TState, RequestSample> describe)
    {
        var number = timestamp / Stopwatch.Frequency;
        ref var slot = ref _seconds[number % WindowSeconds];
        var second = Volatile.Read(ref slot);
        if (second is null || second.Number < number)
        {
            // The previous second predicts the number of requests in this one.
            var expected = _seconds[(number + WindowSeconds - 1) % WindowSeconds] is { } previous && previous.Number == number - 1 ? previous.Requests.Seen : 0;
            Interlocked.CompareExchange(ref slot, new Second(number, new Reservoir<RequestSample>(SamplesPerSecond, stride: expected / SamplesPerSecond)), second);
            second = slot;
        }

        if (second!.Requests.TryPick(out var position))
        {
            second.Requests.Set(position, describe(state));
        }
    }

    /// <summary>The samples with their rates, and whether anything is left out.</summary>
    public (RequestSample[] Requests, bool IsEstimate) Read()
    {
        var (now, fraction) = Math.DivRem(Stopwatch.GetTimestamp(), Stopwatch.Frequency);
        var window = WindowSeconds - 1 + ((double)fraction / Stopwatch.Frequency);
        var all = new List<RequestSample>();
        var isEstimate = false;
        foreach (var second in _seconds)
        {
            if (second?.Number > now - WindowSeconds)
            {
                var requests = second.Requests.Read();
                var seen = second.Requests.Seen;
                isEstimate |= seen > requests.Count || requests.Exists(static request => request.KeyCount > 1);
                all.AddRange(requests.Select(request => request with { Rate = seen / window / requests.Count }));
            }
        }

        return ([.. all], isEstimate);
    }

    private sealed record Second(long Number, Reservoir<RequestSample> Requests);
}
