using Granary.Backup.Histories;

namespace Granary.Backup.Restoring;

/// <summary>The point to restore: the last moment at a revision, a time, or the newest point if both are null.</summary>
public sealed record RestoreTarget(long? Revision = null, DateTimeOffset? Time = null)
{
    /// <summary>Whether a state is at or before this point.</summary>
    internal bool Includes(long revision, DateTimeOffset time) => !(revision > Revision) && !(time > Time);

    public override string ToString() => Revision is { } revision ? FormattableString.Invariant($"revision {revision}") : Time is { } time ? RestorePoint.Format(time) : "the newest point";
}
