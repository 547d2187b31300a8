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
}
