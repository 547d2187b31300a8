namespace Granary.Benchmarks.Stores;

/// <summary>The parts of the <c>stores</c> command, in the order in which they run.</summary>
internal enum StoresPart
{
    Create,
    Idle,
    Memory,
    Disk,
    Kill,
    Restart,
    Puts,
    Shared,
    Scale,
    Zones,
    Neighbor,
    Gate,
}
