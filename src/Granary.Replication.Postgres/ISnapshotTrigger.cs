namespace Granary.Replication.Postgres;

/// <summary>The information that determines whether this process should write a base snapshot.</summary>
internal interface ISnapshotTrigger
{
    /// <summary>The size of the records that this process has appended, or applied as a follower, since it started.</summary>
    long SeenBytes { get; }

    /// <summary>Whether this process is the leader and a follower is fetching its records.</summary>
    bool IsFollowed { get; }

    /// <summary>This process's member ID.</summary>
    ulong MemberId { get; }
}
