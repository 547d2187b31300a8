using Granary.Log;
using Granary.Replication.Roles;

namespace Granary.Replication.Raft.Log;

/// <summary>Applies the records of committed entries to a follower's replica. The replica may be ahead of the log, so records that it has are skipped.</summary>
internal sealed class EntryReplay(RaftLog log, Follower follower)
{
    private const long BytesPerStep = 4 << 20;

    /// <summary>The last entry whose records the replica has.</summary>
    public RaftIndex Index { get; private set; }

    /// <summary>Applies some entries up to an index.</summary>
    /// <returns>Null, or the record that a snapshot must contain because the log does not continue from the replica.</returns>
    public RecordIndex? Step(RaftIndex through)
    {
        var slice = log.Read(Index + 1, through, BytesPerStep);
        if (slice.Snapshot is { } last)
        {
            var needed = EntryPayload.LastRecordOf(last);
            if (needed > new RecordIndex(follower.AppliedIndex))
            {
                return needed;
            }

            Index = last.Index;
            return null;
        }

        RecordIndex? missing = null;
        follower.Read((applied, _, replay) => missing = Apply(slice.Entries, new RecordIndex(applied), replay));
        return missing;
    }

    private RecordIndex? Apply(IReadOnlyList<RaftEntry> entries, RecordIndex applied, ReplayRecord replay)
    {
        foreach (var entry in entries)
        {
            if (EntryPayload.GroupOf(entry) is var (first, last) && last > applied)
            {
                if (first > applied + 1)
                {
                    return first - 1;
                }

                var records = EntryPayload.RecordsOf(entry);
                for (var index = first; index <= last; index++)
                {
                    var record = records.LengthAndBytes();
                    if (index > applied)
                    {
                        applied = index;
                        replay(index.Value, record);
                    }
                }
            }

            Index++;
        }

        return null;
    }
}
