using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>What the peer connections need to know about the cluster: where its members are, and which processes to accept.</summary>
internal interface IPeerGate : IPeerAdmission
{
    /// <summary>The URLs to try for a member.</summary>
    IReadOnlyList<string> UrlsOf(ulong member);

    /// <summary>Handles another member's refusal of this one, and returns the exception for the caller.</summary>
    IOException Refused(Refusal refusal, Hello other);

    /// <summary>Returns the exception for a caller whose connection has reached a process that this member refuses.</summary>
    IOException NotAdmitted(Refusal refusal);
}
