namespace Granary.Hosting.Configuration;

/// <summary>What --auto-compaction-retention counts.</summary>
internal enum AutoCompactionMode
{
    Periodic,
    Revision,
}
