using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Stores;

/// <summary>The disk space that new replicas need on a member.</summary>
internal static class TransferSpace
{
    /// <summary>A member fetches this many stores at a time.</summary>
    public const int ConcurrentTransfers = 3;

    /// <summary>The space for data, with the reserve that its compaction needs.</summary>
    public static long ToStore(this DiskHeadroom disk, long bytes) => bytes + Math.Min(bytes, disk.ReserveGrowthBytes);

    /// <summary>The space for stores of these sizes. Each arrives as a file, which is deleted once it is loaded.</summary>
    public static long ToReceive(this DiskHeadroom disk, IReadOnlyCollection<long> sizes) =>
        disk.ToStore(sizes.Sum()) + sizes.OrderDescending().Take(ConcurrentTransfers).Sum();
}
