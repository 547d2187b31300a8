namespace Granary.Hosting.Configuration;

/// <summary>The unit of --auto-compaction-retention.</summary>
internal enum AutoCompactionMode
{
    Periodic,
    Revision,
}
