using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>What the peer port needs to know: which processes to accept.</summary>
internal interface IPeerAdmission
{
    /// <summary>Secures each connection; null without peer TLS.</summary>
    IPeerSecurity? Security { get; }

    /// <summary>This member's first message on a connection.</summary>
    Hello NewHello(Refusal refusal = Refusal.None);

    /// <summary>Checks the other side of a new connection.</summary>
    Refusal Admit(Hello other);

    /// <summary>Checks the other side of an admitted connection again.</summary>
    Refusal Check(Hello other);

    /// <summary>Checks whether the other side of a connection may have the store's data.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="request">The request that has arrived on it or is about to be sent; null for its hello.</param>
    Refusal CheckAccess(PeerConnection connection, PeerRequest? request);
}
