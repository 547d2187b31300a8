namespace Granary.Snapshots.Ordering;

/// <summary>How much memory the ordering of records takes, and how many threads.</summary>
/// <param name="Parts">The number of keyspace parts that are read concurrently.</param>
/// <param name="RunBytes">The total memory for the runs that are being collected.</param>
/// <param name="SpoolBytes">The buffer of each part for data that is not in a file yet.</param>
/// <param name="MergeBytes">The total memory for merging the runs.</param>
internal sealed record OrderingMemory(int Parts, int RunBytes, int SpoolBytes, int MergeBytes)
{
    // More parts than CPUs, because some parts take longer than others.
    public static readonly OrderingMemory Default = new(
        Parts: Math.Clamp(2 * Environment.ProcessorCount, 2, 8), RunBytes: 16 << 20, SpoolBytes: 512 << 10, MergeBytes: 8 << 20);
}
