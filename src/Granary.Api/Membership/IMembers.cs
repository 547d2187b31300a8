using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Replication.Engines;

namespace Granary.Api.Membership;

/// <summary>The membership operations of the API. Every method throws <see cref="Mvcc.Errors.EtcdException"/> with etcd's error.</summary>
internal interface IMembers
{
    /// <summary>The <see cref="ClusterVersion"/>.</summary>
    int Version { get; }

    /// <summary>
    /// The version to which this member holds the stored formats; null if it holds no upgrade. For a single server it can be below
    /// <see cref="Version"/>, which also covers what is only sent between members.
    /// </summary>
    int? HeldVersion { get; }

    /// <inheritdoc cref="IMemberRegistry.Warnings"/>
    IEnumerable<string> Warnings { get; }

    /// <summary>The members as of about a second ago; empty for a single server.</summary>
    IReadOnlyList<RegisteredMember> LastKnown { get; }

    /// <summary>The registry of the default store's cluster; null for a single server and for a named store.</summary>
    IMemberRegistry? Registry => null;

    /// <param name="mustBeCurrent">False if the last known list is acceptable while the registry is unavailable or slow.</param>
    Task<IReadOnlyList<Member>> List(bool mustBeCurrent);

    /// <summary>Returns the applied index of each member with a replica that responds in time.</summary>
    Task<IReadOnlyList<(ulong Id, long Index)>> AppliedIndexes(CancellationToken cancellationToken);

    /// <summary>Adds a member that is yet to be started, with one of its peer URLs.</summary>
    Task<Member> Add(IReadOnlyList<string> peerUrls, bool isLearner);

    Task SetPeerUrls(ulong id, IReadOnlyList<string> peerUrls, Caller caller);

    /// <summary>Promotes a learner, so that it can become the leader, if it has nearly caught up with this member.</summary>
    Task Promote(ulong id, CancellationToken cancellationToken);

    /// <summary>Removes a member. It can no longer be the leader, and exits as soon as it notices.</summary>
    Task Remove(ulong id);

    /// <summary>Transfers leadership from this member to another, after the writes in flight have finished.</summary>
    Task TransferLeadership(ulong id, CancellationToken cancellationToken);
}
