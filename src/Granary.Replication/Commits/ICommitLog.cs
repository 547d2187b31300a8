using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Storage.Replicas.Records;

namespace Granary.Replication.Commits;

/// <summary>The total order of all writes of this term.</summary>
public interface ICommitLog
{
    /// <summary>The term in which this process is the leader.</summary>
    long Term { get; }

    /// <summary>The reason why the log has failed permanently, or null.</summary>
    string? Failure => FailureCause?.Message;

    /// <summary>The exception with which the log has failed permanently, or null.</summary>
    Exception? FailureCause { get; }

    /// <summary>Completes when the log has failed permanently. The process is then unusable and must exit.</summary>
    Task Failed { get; }

    /// <summary>The reason why writes that need disk space are temporarily rejected, or null.</summary>
    string? NoSpaceReason { get; }

    /// <summary>Whether a write that needs disk space is admitted although there is a <see cref="NoSpaceReason"/>.</summary>
    bool MayUseReserve(IMessage request) => false;

    /// <summary>
    /// Whether this process is the leader, and a quorum or the database has responded to it within the election timeout. Safety must not
    /// depend on it: see <see cref="ConfirmLeadership"/>.
    /// </summary>
    bool IsLeading { get; }

    /// <summary>Whether the log currently starts a batch without waiting for the previous one to become durable.</summary>
    bool IsPipelined => false;

    /// <summary>
    /// Confirms leadership: returns once it is certain that no other process wrote until after the call started. A subsequent local read is
    /// then at least as recent as any response sent before the call.
    /// </summary>
    /// <exception cref="Mvcc.Errors.EtcdException">Another process is the leader, or leadership could not be confirmed in time.</exception>
    ValueTask ConfirmLeadership(CancellationToken cancellationToken);

    /// <summary>Sequences a batch, makes it durable and applies it.</summary>
    /// <exception cref="Mvcc.Errors.EtcdException">The batch was not written, or its outcome is unknown.</exception>
    Task<AppendOutcome> Append(CommitBatch batch);

    /// <summary>Compacts to a revision. Returns once older revisions can no longer be read.</summary>
    /// <exception cref="Mvcc.Errors.EtcdException">The revision is already compacted or in the future, or the append failed as it can for a
    /// batch.</exception>
    Task Compact(long revision, Caller caller);

    /// <summary>
    /// Appends a record that requires the root role: an alarm, this member's peer URLs, a limit, lease checkpoints, or a change of ranges.
    /// Records are appended in the order of the calls. Returns once it applies to every evaluated write.
    /// </summary>
    /// <exception cref="Mvcc.Errors.EtcdException">The record is not valid at its position in the log, or the append failed as it can for a batch.</exception>
    Task Administer(LogRecord record, Caller caller);

    /// <summary>
    /// Changes users, roles or whether authentication is enabled. Returns once the change applies to every request that is evaluated.
    /// </summary>
    /// <param name="evaluate">Computes the change from the state after all sequenced records, or returns null if nothing changes. It is
    /// called once, on the log's thread, and an exception that it throws becomes the outcome.</param>
    /// <exception cref="Mvcc.Errors.EtcdException">As for a batch, or thrown by <paramref name="evaluate"/>.</exception>
    Task ChangeAuth(Func<AuthState, AuthChange?> evaluate, WriteOrigin? origin = null);

    /// <summary>Ensures that a write is not appended from now on. If it was appended before, it is applied when this returns.</summary>
    /// <exception cref="Mvcc.Errors.EtcdException">This member is not the leader in the origin's term.</exception>
    Task Fence(WriteOrigin origin);

    /// <summary>Whether a write was fenced, so that every batch with it would conflict.</summary>
    bool IsFenced(WriteOrigin origin);
}
