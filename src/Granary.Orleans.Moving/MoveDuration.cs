using System.Globalization;

namespace Granary.Orleans.Moving;

/// <summary>Estimates how long the states need to move.</summary>
internal static class MoveDuration
{
    // For small states, on two cores that the old database shares.
    private const double StatesPerSecond = 10_000;

    public static TimeSpan Of(long states) => TimeSpan.FromSeconds(states / StatesPerSecond);

    public static string Describe(TimeSpan time) => time < TimeSpan.FromMinutes(2)
        ? string.Create(CultureInfo.InvariantCulture, $"{Math.Max(1, Math.Ceiling(time.TotalSeconds))} s")
        : string.Create(CultureInfo.InvariantCulture, $"{Math.Ceiling(time.TotalMinutes)} min");
}
