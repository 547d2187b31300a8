namespace Granary.Benchmarks.Micro;

/// <summary>The kind of store that holds a replica's state.</summary>
public enum StoreKind
{
    Memory,
    Rocks,
}
