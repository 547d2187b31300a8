using Google.Protobuf;
using Granary.Mvcc.Keys;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>One write of a client, and what the checker knows about it.</summary>
internal sealed record ClientCall(int Id, SimulatedMember Member, IMessage Request, RangeId Range)
{
    /// <summary>The past revision that a txn reads; 0 if it reads none.</summary>
    public long ReadRevision { get; init; }

    public TimeSpan StartedAt { get; init; }

    /// <summary>The highest revision that was visible on any member at the start.</summary>
    public long StartRevision { get; init; }

    /// <summary>The term of the latest attempt; null before the first.</summary>
    public long? Term { get; set; }

    /// <summary>Whether its member has installed a snapshot during the latest attempt, before it had applied the write.</summary>
    public bool IsHidden { get; set; }

    /// <summary>Set when the write is committed.</summary>
    public CommittedWrite? Effect { get; set; }

    public bool HasEnded { get; set; }

    /// <summary>Whether it has ended with an unknown outcome, so that it may still take effect.</summary>
    public bool IsUnknown { get; set; }
}
