namespace Granary.Api.Routing.Writes;

/// <summary>How long an attempt of a write waits on a suspect connection before it counts as lost, and is fenced.</summary>
/// <remarks>The write may only be slow. The time therefore grows, or on a slow disk the fence would overtake every attempt.</remarks>
/// <param name="Overdue">Completes when an earlier attempt that counted as lost receives a late response.</param>
internal readonly record struct LossTimeout(TimeSpan Min, Task? Overdue = null)
{
    /// <summary>The factor for a write that cannot be sent again.</summary>
    public const int WithoutRetry = 10;

    // Doubling would leave few attempts within the deadline while a leader loses most of its responses.
    private const double Growth = 1.25;
    private const int SlowLeaderFactor = 4;

    public TimeSpan Value => Overdue is { IsCompleted: true } ? SlowLeaderFactor * Min : Min;

    public LossTimeout After(Task overdue) => new(Growth * Min, Overdue is null ? overdue : Task.WhenAny(Overdue, overdue));
}
