using Granary.Replication.Engines;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Stands in for a member that waits at its first start. It reports that it has no data, and admits no member.</summary>
internal sealed class EmptyMemberGate(IPeerSecurity? security) : IPeerAdmission
{
    public IPeerSecurity? Security => security;

    /// <summary>Opens the port, and responds there until the member starts its own server.</summary>
    public static void Serve(PeerPort port, IPeerSecurity? security, ILogger logger)
    {
        port.Open();
        port.Start(new PeerServer(new EmptyMemberGate(security), maxRequestBytes: 0, RespondWithoutState, static _ => { }, logger));
    }

    public Hello NewHello(Refusal refusal = Refusal.None) => new() { Refusal = refusal };

    public Refusal Admit(Hello other) => Refusal.StoreNotOpen;

    public Refusal Check(Hello other) => Refusal.StoreNotOpen;

    public Refusal CheckAccess(PeerConnection connection, PeerRequest? request) => Refusal.None;

    private static Task<PeerResponse?> RespondWithoutState(ulong from, PeerRequest request, CancellationToken stopping) =>
        Task.FromResult<PeerResponse?>(new PeerResponse());
}
