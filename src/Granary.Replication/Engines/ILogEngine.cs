using Granary.Replication.Roles;
using Granary.Replication.Transitions;

namespace Granary.Replication.Engines;

/// <summary>Elects leaders and replicates the log for one member. The <see cref="RoleLoop"/> drives it; any thread may read its properties.</summary>
/// <remarks>Disposing of it stops its background work. That may happen more than once, from any thread, and before the last term has ended.</remarks>
public interface ILogEngine : IDisposable
{
    /// <summary>Whether this member was a learner at the last check.</summary>
    bool IsLearner { get; }

    /// <summary>The way for followers to fetch records through the leader's grain; null if the engine delivers all records itself.</summary>
    IRecordRelay? Relay { get; }

    /// <summary>Starts the engine's background work, once this member has joined.</summary>
    void Start(Candidate candidate);

    /// <summary>Follows the log until this member is elected. It blocks the calling thread.</summary>
    /// <exception cref="EngineFailedException">The engine cannot be used, or this member was removed.</exception>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    ILeaderTerm FollowUntilElected(CancellationToken cancellationToken);
}
