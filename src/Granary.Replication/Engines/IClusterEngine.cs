using Granary.Replication.Roles;
using Granary.Replication.Transitions;
using Granary.Storage.Replicas;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Replication.Engines;

/// <summary>
/// Everything that a cluster needs from its replication engine. The grains, the services and the replica do not know which engine runs. The host opens the
/// engine, seeds the replica from <see cref="ReplicaSource"/>, starts the silo, joins <see cref="Members"/>, and then starts the <see cref="RoleLoop"/>.
/// </summary>
public interface IClusterEngine : IDisposable
{
    /// <summary>Where the log is, for messages.</summary>
    string Location { get; }

    IMemberRegistry Members { get; }

    /// <summary>Where members publish their self-signed certificates; null if the engine has no such place before members communicate.</summary>
    ICertificateRegistry? Certificates { get; }

    IReplicaSource ReplicaSource { get; }

    /// <summary>It may be used after <see cref="Attach"/>.</summary>
    ILogErasure LogErasure { get; }

    /// <summary>Returns the cluster's random name, which keeps the silos of another cluster from being mistaken for its own.</summary>
    /// <inheritdoc cref="IMemberRegistry.List" path="/exception"/>
    Task<string> ReadClusterName();

    /// <summary>Returns the address of every silo that the cluster remembers, dead or alive. Some may be empty.</summary>
    /// <inheritdoc cref="IMemberRegistry.List" path="/exception"/>
    Task<IReadOnlyList<string>> ReadSiloAddresses(CancellationToken cancellationToken);

    /// <summary>Registers the engine's implementation of Orleans' membership table.</summary>
    void AddMembershipTable(IServiceCollection services);

    /// <summary>Connects the engine to this member's replica. It is called once.</summary>
    /// <param name="replica">The replica.</param>
    /// <param name="follower">Applies the committed records while another member is the leader.</param>
    /// <param name="known">Receives the other members' terms and heartbeats.</param>
    ILogEngine Attach(Replica replica, Follower follower, KnownLeader known);
}
