using System.Diagnostics;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Due;

/// <summary>The latest time that the clocks of more than half of the silos have reached, which decides what is due.</summary>
/// <remarks>
/// It is the silo's own time while that is within <see cref="Tolerance"/> of the majority's. Between two readings, another silo's clock is
/// assumed to run as this machine's monotonic one does, so a jump of the own clock has no effect even for a moment. It is thread-safe.
/// </remarks>
internal sealed class ClusterClock(TimeProvider own) : TimeProvider, IHealthCheck
{
    public const string CheckName = "granary-clock";

    private static readonly TimeSpan Tolerance = TimeSpan.FromSeconds(5);
    private static readonly ConditionalWeakTable<TimeProvider, string> Ids = [];

    private readonly string _id = Ids.GetValue(own, static _ => $"{Guid.NewGuid():N}");
    private volatile Voters _voters = new([], []);

    public ClockReading Read() => new(_id, own.GetUtcNow());

    /// <param name="active">The votes of the other silos.</param>
    /// <param name="departed">Those of silos that have just left. They can only hold the time back.</param>
    public void SetVotes(ClockVote[] active, ClockVote[] departed) => _voters = new Voters(active, [.. active, .. departed]);

    public override DateTimeOffset GetUtcNow()
    {
        var (now, voters) = (own.GetUtcNow(), _voters);
        if (voters.WithDeparted.All(vote => Agrees(vote, now)))
        {
            return now;
        }

        var (ofActive, ofAll) = (OfMajority(voters.Active, now), OfMajority(voters.WithDeparted, now));
        return ofActive < ofAll ? ofActive : ofAll;
    }

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        own.CreateTimer(callback, state, dueTime, period);

    public bool Agrees(ClockVote vote) => Agrees(vote, own.GetUtcNow());

    /// <summary>Returns null if more than half of the silos, with this one, have this silo's time.</summary>
    public string? FindDisagreement()
    {
        var (now, votes) = (own.GetUtcNow(), _voters.Active);
        var others = Array.FindAll(votes, vote => !Agrees(vote, now));
        var times = others.Select(vote => $"{vote.Silo} has {(vote.Reading is null ? "not responded" : $"{TimeOf(vote, now):u}")}");
        return 2 * others.Length <= votes.Length ? null
            : $"This silo's clock has {now:u}, but {string.Join(", and ", times)}. Scheduled items and expiries wait for the clocks of " +
            "more than half of the silos. Correct the clock that is wrong, or stop its silo.";
    }

    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default) =>
        Task.FromResult(FindDisagreement() is { } text ? HealthCheckResult.Degraded(text) : HealthCheckResult.Healthy());

    private bool Agrees(ClockVote vote, DateTimeOffset now) => (TimeOf(vote, now) - now).Duration() <= Tolerance;

    private DateTimeOffset OfMajority(ClockVote[] votes, DateTimeOffset now)
    {
        var time = votes.Select(vote => TimeOf(vote, now)).Append(now).Order().ElementAt(votes.Length / 2);
        return (time - now).Duration() <= Tolerance ? now : time;
    }

    private DateTimeOffset TimeOf(ClockVote vote, DateTimeOffset now) => vote.Reading switch
    {
        null => DateTimeOffset.MinValue,
        var same when same.Clock == _id => now,
        var other => other.Time + Stopwatch.GetElapsedTime(vote.ReadAt),
    };

    private sealed record Voters(ClockVote[] Active, ClockVote[] WithDeparted);
}

/// <summary>What this silo knows of another one's clock.</summary>
/// <param name="Silo">The other silo.</param>
/// <param name="Reading">Null if it has never responded, so that it has reached no time.</param>
internal sealed record ClockVote(SiloAddress Silo, ClockReading? Reading)
{
    public long ReadAt { get; } = Stopwatch.GetTimestamp();
}

/// <summary>A silo's time. It is a wire format between releases.</summary>
/// <param name="Clock">Identifies the <see cref="TimeProvider"/>. The silos of a test share one, which then moves for all together.</param>
/// <param name="Time">Its time.</param>
[GenerateSerializer, Immutable, Alias("Granary.ClockReading")]
internal sealed record ClockReading([property: Id(0)] string Clock, [property: Id(1)] DateTimeOffset Time);
