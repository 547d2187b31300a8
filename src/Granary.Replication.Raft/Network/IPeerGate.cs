using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>What the peer connections need to know about the cluster: where its members are, and which processes to accept.</summary>
internal interface IPeerGate
{
    /// <summary>Secures each connection; null without peer TLS.</summary>
    IPeerSecurity? Security { get; }

    /// <summary>This member's first message on a connection.</summary>
    Hello NewHello(Refusal refusal = Refusal.None);

    /// <summary>The URLs to try for a member.</summary>
    IReadOnlyList<string> UrlsOf(ulong member);

    /// <summary>Checks the other side of a new connection.</summary>
    Refusal Admit(Hello other);

    /// <summary>Checks the other side of an admitted connection again.</summary>
    Refusal Check(Hello other);

    /// <summary>Handles another member's refusal of this one, and returns the exception for the caller.</summary>
    IOException Refused(Refusal refusal, Hello other);
}
