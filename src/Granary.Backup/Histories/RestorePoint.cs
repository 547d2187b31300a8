using System.Globalization;

namespace Granary.Backup.Histories;

/// <summary>A state that a backup can restore.</summary>
public sealed record RestorePoint(long Index, long Revision, DateTimeOffset Time)
{
    /// <summary>Formats a time as RFC 3339 in UTC, with the precision that a backup stores.</summary>
    public static string Format(DateTimeOffset time) => time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    public override string ToString() => FormattableString.Invariant($"revision {Revision} at {Format(Time)}");
}
