namespace Granary.Replication.Engines;

/// <summary>The durable list of a cluster's members. Each method makes one attempt, and throws as <see cref="List"/> does.</summary>
public interface IMemberRegistry
{
    /// <summary>Returns all members, ordered by ID.</summary>
    /// <exception cref="EngineUnavailableException">The engine is temporarily unreachable.</exception>
    /// <exception cref="EngineFailedException">The engine cannot be used.</exception>
    Task<IReadOnlyList<RegisteredMember>> List();

    /// <summary>
    /// Makes a starting process the member with its name, which ends any other process of that name. Under a new name, the process becomes the member
    /// that was added with one of its peer URLs, or else a new member.
    /// </summary>
    /// <returns>The member, with its existing ID or a new one.</returns>
    Task<RegisteredMember> Join(RegisteredMember member);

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

    /// <summary>Publishes the hexadecimal SHA-256 hash of a member's self-signed certificate.</summary>
    Task RegisterCertificate(string name, string sha256);

    /// <summary>Returns the hashes of the members' self-signed certificates.</summary>
    Task<IReadOnlySet<string>> ListCertificates();
}
