using Granary.Protos;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>Keeps a grain from passing a gap with stale keys.</summary>
/// <remarks>
/// The current state of one key replaces all its lost events. Nothing shows which keys of a prefix were deleted, so only the grain's
/// error handler can close such a gap.
/// </remarks>
internal sealed class GapRepair(IStreamStore store)
{
    /// <summary>Returns the item that the grain needs in place of the lost events, or null if it needs none.</summary>
    /// <exception cref="InvalidOperationException">The stream is that of a prefix, and the grain has no error handler.</exception>
    public async Task<StreamItem?> Close(StreamId stream, StreamItem gap, CommitHandler handler)
    {
        if (CommitStream.IsOfPrefix(stream))
        {
            return handler.HasErrorHandler ? null : throw new InvalidOperationException(
                "A compaction or a restore has removed events of the prefix, and the grain has no error handler. Pass one that reads "
                + "the keys again to SubscribeAsync and ResumeAsync, or skip this revision to accept the loss.");
        }

        var key = CommitStream.KeysOf(stream);
        var current = (await store.Execute(Operations.Get(key))).Responses[0].ResponseRange.Kvs.SingleOrDefault();
        var last = gap.Next.Revision - 1;
        if (current is null)
        {
            var deletion = new Event { Type = Event.Types.EventType.Delete, Kv = new KeyValue { Key = key.Start, ModRevision = last } };
            return StreamItem.Of(last, [deletion], traceParent: null);
        }

        // A later put is still to be delivered, and an earlier one has been, unless the store has gone back to it.
        var isLost = current.ModRevision <= last && (gap.IsReset || current.ModRevision >= gap.Revision);
        return isLost ? StreamItem.Of(gap.IsReset ? last : current.ModRevision, [new Event { Kv = current }], traceParent: null) : null;
    }
}
