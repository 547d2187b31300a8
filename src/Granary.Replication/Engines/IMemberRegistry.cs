namespace Granary.Replication.Engines;

/// <summary>The durable list of a cluster's members. Each method makes one attempt, and throws as <see cref="List"/> does.</summary>
public interface IMemberRegistry
{
    /// <summary>The <see cref="ClusterVersion"/> as this process last saw it. The actual one is never lower.</summary>
    int Version { get; }

    /// <summary>The conditions of members that will stop the cluster unless an operator acts.</summary>
    IEnumerable<string> Warnings => [];

    /// <summary>The members as this process last saw them, if the engine replicates them. Otherwise null: they must be polled.</summary>
    IReadOnlyList<RegisteredMember>? Replicated => null;

    /// <summary>Returns all members, ordered by ID.</summary>
    /// <exception cref="EngineUnavailableException">The engine is temporarily unreachable.</exception>
    /// <exception cref="EngineFailedException">The engine cannot be used.</exception>
    Task<IReadOnlyList<RegisteredMember>> List();

    /// <summary>
    /// Publishes a starting process's silo, client URLs and version. The engine decides which member the process is. The cluster version rises if this was
    /// the last member that did not support the next one.
    /// </summary>
    /// <returns>The member, with its existing ID or a new one.</returns>
    Task<RegisteredMember> Join(RegisteredMember member);

    /// <summary>Whether this member is not ready yet, because it lacks its vote. It gets that once its replica follows the log.</summary>
    Task<bool> AwaitsVote() => Task.FromResult(false);

    /// <summary>Replaces a member's secret, which only members can read. It identifies the member on other connections.</summary>
    Task PublishSecret(ulong id, byte[] secret);

    /// <summary>Returns a member's secret; null if it has none, or is not a member. The result may be slightly outdated.</summary>
    Task<byte[]?> ReadSecret(ulong id);

    /// <summary>Adds a member that has not started yet.</summary>
    /// <param name="peerUrls">The member's peer URLs.</param>
    /// <param name="maxLearners">The limit on learners if the member is one; otherwise null.</param>
    /// <exception cref="Mvcc.Errors.EtcdException">Another member has one of the URLs, or the limit on learners is reached.</exception>
    Task<RegisteredMember> Add(IReadOnlyList<string> peerUrls, int? maxLearners);

    /// <exception cref="Mvcc.Errors.EtcdException">There is no such member, or another member has one of the URLs.</exception>
    Task<RegisteredMember> SetPeerUrls(ulong id, IReadOnlyList<string> peerUrls);

    /// <summary>Allows a learner to become the leader.</summary>
    /// <exception cref="Mvcc.Errors.EtcdException">There is no such learner.</exception>
    Task<RegisteredMember> Promote(ulong id);

    /// <summary>Removes a member, which cannot append afterwards.</summary>
    /// <exception cref="Mvcc.Errors.EtcdException">There is no such member, or no started member that can become the leader would remain.</exception>
    Task<RegisteredMember> Remove(ulong id);
}
