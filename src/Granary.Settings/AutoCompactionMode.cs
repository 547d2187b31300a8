namespace Granary.Settings;

/// <summary>The unit of --auto-compaction-retention.</summary>
internal enum AutoCompactionMode
{
    Periodic,
    Revision,
}
