using System.Diagnostics;
using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft;

/// <summary>The spans of a traced proposal. They overlap, because the leader replicates an entry while it flushes it.</summary>
internal sealed class ProposalSpans(Activity? flush, Activity? replication)
{
    /// <summary>Starts both spans, or returns null if the commit is not traced.</summary>
    public static ProposalSpans? Start(Activity? commit)
    {
        if (commit is null)
        {
            return null;
        }

        var current = Activity.Current;
        var spans = new ProposalSpans(
            commit.Source.StartActivity("flush", ActivityKind.Internal, commit.Context),
            commit.Source.StartActivity("replication", ActivityKind.Internal, commit.Context));
        Activity.Current = current;
        return spans;
    }

    /// <summary>Ends each span when its task completes, and returns the proposal's result.</summary>
    public async Task<RaftIndex> EndWith(Task flushed, Task<RaftIndex> committed)
    {
        using (replication)
        {
            // The end of the term must not wait for a stalled disk.
            await Task.WhenAny(flushed, committed).ConfigureAwait(false);
            flush?.Stop();
            return await committed.ConfigureAwait(false);
        }
    }
}
