using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Bounds a follower's log: above a size, it accepts no further records. It is thread-safe.</summary>
/// <remarks>
/// The leader may need this member for its quorum, so the bound must never hold back an entry without which the log cannot shrink:
/// <list type="bullet">
/// <item>Nothing can be applied until a new leader's first entry is committed, and it serves nothing before its first record.</item>
/// <item>A starting member applies nothing while it joins, and joining appends cluster states, which may follow records.</item>
/// </list>
/// </remarks>
internal sealed class LogAdmission(RaftLog log, RaftEngineOptions options)
{
    // Well above what the log keeps for other members.
    private const int UnappliedLimit = 8;

    private volatile bool _isJoining;

    /// <summary>Whether the member has applied the log as it was at its start, and will apply more only after it has joined.</summary>
    public bool IsJoining
    {
        get => _isJoining;
        set => _isJoining = value;
    }

    /// <summary>What this member reports about its log; null if it is not a witness.</summary>
    public WitnessLog? WitnessLog => options.IsWitness ? new() { Bytes = log.SizeBytes, LimitBytes = options.WitnessLogBytes } : null;

    // The leader stops at a witness's limit by itself, at most one record late. A leader of an earlier release does not.
    private long MaxBytes => options.IsWitness
        ? options.WitnessLogBytes + log.MaxPayloadBytes
        : UnappliedLimit * Math.Max(options.LogBytes, RaftEngineOptions.DefaultLogBytes);

    public bool Refuses(RaftRequest.Append request) =>
        log.SizeBytes > MaxBytes && !IsJoining && HasRecordOf(request.Term) && HasNewRecords(request);

    private bool HasRecordOf(TermNumber term)
    {
        for (var index = log.LastIndex; log.Read(index, index, maxBytes: 0).Entries is [var entry] && entry.Term == term; index--)
        {
            if (EntryPayload.GroupOf(entry) is not null)
            {
                return true;
            }
        }

        return false;
    }

    private bool HasNewRecords(RaftRequest.Append request) =>
        request.Entries.Where((entry, i) =>
            EntryPayload.GroupOf(entry) is not null && log.TermAt(request.PreviousIndex + 1 + i) != entry.Term).Any();
}
