namespace Granary.Settings;

/// <summary>The unit of --auto-compaction-retention.</summary>
internal enum AutoCompactionMode
{
    Periodic,
    Revision,

    /// <summary>Periodic, and in addition whenever the quota needs it.</summary>
    Adaptive,
}
