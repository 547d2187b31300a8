namespace Granary.Benchmarks.Stores;

/// <param name="Megabytes">The data in each store.</param>
/// <param name="Duration">The length of one measurement.</param>
/// <param name="Rounds">How many members are killed, one after the other.</param>
/// <param name="Flags">The flags of both products.</param>
internal sealed record StoresOptions(int Stores, int Megabytes, TimeSpan Duration, int Rounds, string[] Flags);
