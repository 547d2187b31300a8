using System.Diagnostics;
using System.Runtime.CompilerServices;
using DotNext.Diagnostics;
using DotNext.Net.Cluster.Consensus.Raft;

namespace Granary.Replication.Raft.Consensus.DotNext;

/// <summary>Two private fields of the library's node. They only decide when an election may start; the vote promise keeps the leader lease safe.</summary>
internal static class LibraryTimers<TMember>
    where TMember : class, IRaftClusterMember, IDisposable
{
    /// <summary>A time that is longer ago than any election timeout. The default value is the machine's start, which may not be.</summary>
    public static readonly Timestamp Never = Unsafe.BitCast<long, Timestamp>(-Stopwatch.Frequency * 365 * TimeSpan.SecondsPerDay);

    /// <summary>The follower's timeout, in milliseconds.</summary>
    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "electionTimeout")]
    public static extern ref int ElectionTimeout(RaftCluster<TMember> cluster);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "lastUpdated")]
    public static extern ref Timestamp LastLeaderContact(RaftCluster<TMember> cluster);
}
