using Granary.Model;
using Granary.Protos;
using FilterType = Granary.Protos.WatchCreateRequest.Types.FilterType;

namespace Granary.Grains.Tests.Watches;

/// <summary>The events that a watcher should receive, according to the model.</summary>
internal sealed class ExpectedEvents(ModelStore model)
{
    /// <summary>Checks that the watcher received all matching events once and in order, and no premature progress notification.</summary>
    /// <param name="responses">All responses on the watcher's stream.</param>
    /// <param name="id">The watch ID.</param>
    /// <param name="created">The create request, and the start revision.</param>
    public void AssertDelivered(List<WatchResponse> responses, long id, (WatchCreateRequest Request, long Start) created)
    {
        var (request, start) = created;
        var received = Whole(responses);
        var own = received.Where(response => response.WatchId == id).ToList();
        Assert.True(own[0].Created, "the created reply comes first");
        var expected = Expected(request, start).GroupBy(entry => entry.Revision).ToList();
        var next = 0;
        long progress = 0;
        long delivered = 0;
        var isCanceled = false;
        foreach (var response in received.Where(response => (response.WatchId == id && !response.Created) || response.WatchId == -1))
        {
            if (response.WatchId == -1)
            {
                if (received.IndexOf(own[0]) < received.IndexOf(response) && !isCanceled)
                {
                    MustBeTrueProgress(response.Header.Revision);
                }

                continue;
            }

            Assert.False(isCanceled, "nothing follows a cancel");
            if (response.Canceled)
            {
                isCanceled = true;
                Assert.True(response.CompactRevision == 0 || next == expected.Count || expected[next].Key < response.CompactRevision
                    || start < response.CompactRevision);
                continue;
            }

            if (response.Events.Count == 0)
            {
                MustBeTrueProgress(response.Header.Revision);
                continue;
            }

            Assert.True(response.Header.Revision >= response.Events[^1].Kv.ModRevision);
            foreach (var revision in response.Events.GroupBy(change => change.Kv.ModRevision))
            {
                Assert.True(revision.Key > progress, $"an event of revision {revision.Key} follows the progress {progress}");
                SkipCompacted(revision.Key);
                Assert.True(next < expected.Count && expected[next].Key == revision.Key, $"revision {revision.Key} comes out of order, twice, or in pieces");
                MustEqual([.. expected[next]], [.. revision], request);
                delivered = revision.Key;
                next++;
            }
        }

        SkipCompacted(long.MaxValue);
        if (!isCanceled)
        {
            Assert.True(next == expected.Count, $"watcher {id} received {next} of {expected.Count} revisions");
        }

        // At the compacted revision only the last change of each key remains, so a filter may leave no event.
        void SkipCompacted(long before)
        {
            while (next < expected.Count && expected[next].Key < before && expected[next].Key <= model.CompactedRevision
                && !expected[next].Any(IsLastOfItsKey))
            {
                next++;
            }
        }

        void MustBeTrueProgress(long revision)
        {
            SkipCompacted(revision + 1);
            Assert.True(revision >= request.StartRevision, "progress below the start revision");
            Assert.True(revision >= delivered, $"progress {revision} is behind the delivered revision {delivered}");
            Assert.True(next == expected.Count || expected[next].Key > revision, $"progress {revision} overtook revision {(next < expected.Count ? expected[next].Key : 0)}");
            progress = Math.Max(progress, revision);
        }
    }

    /// <summary>Reassembles fragments as etcd's client does: the fragments of one response are consecutive.</summary>
    private static List<WatchResponse> Whole(List<WatchResponse> received)
    {
        var whole = new List<WatchResponse>();
        WatchResponse? parts = null;
        foreach (var response in received)
        {
            if (parts is not null && response is { Canceled: true } && response.WatchId == parts.WatchId)
            {
                // The client has disconnected, or the rest is compacted.
                parts = null;
            }

            Assert.True(parts is null || parts.WatchId == response.WatchId, "another response came between fragments");
            if (parts is null && !response.Fragment)
            {
                whole.Add(response);
                continue;
            }

            parts ??= new WatchResponse { WatchId = response.WatchId };
            parts.Header = response.Header;
            parts.Events.Add(response.Events);
            if (!response.Fragment)
            {
                whole.Add(parts);
                parts = null;
            }
        }

        Assert.Null(parts);
        return whole;
    }

    private List<ModelEvent> Expected(WatchCreateRequest request, long start)
    {
        var keys = new Mvcc.Keys.KeyRange(request.Key, request.RangeEnd);
        return [.. model.History.Where(change =>
            change.Revision >= start
            && keys.Contains(change.Key)
            && !request.Filters.Contains(change.KeyValue is null ? FilterType.Nodelete : FilterType.Noput))];
    }

    private bool IsLastOfItsKey(ModelEvent change) =>
        ReferenceEquals(change, model.History.Last(other => other.Revision == change.Revision && other.Key.Equals(change.Key)));

    private void MustEqual(List<ModelEvent> expected, List<Event> received, WatchCreateRequest request)
    {
        var revision = expected[0].Revision;
        if (received.Count < expected.Count)
        {
            // At the compacted revision only the last change of each key remains.
            Assert.True(revision <= model.CompactedRevision);
            expected = [.. expected.Where(IsLastOfItsKey)];
        }

        Assert.Equal(expected.Count, received.Count);
        for (var i = 0; i < expected.Count; i++)
        {
            var (pair, change) = (expected[i].KeyValue, received[i]);
            Assert.Equal(pair ?? new KeyValue { Key = expected[i].Key, ModRevision = revision }, change.Kv);
            Assert.Equal(pair is null ? Event.Types.EventType.Delete : Event.Types.EventType.Put, change.Type);
            var previous = request.PrevKv && pair?.CreateRevision != revision
                ? model.PairsAt(revision - 1).Find(before => before.Key.Equals(expected[i].Key))
                : null;
            Assert.True(
                previous is null ? change.PrevKv is null : previous.Equals(change.PrevKv) || (change.PrevKv is null && revision - 1 < model.CompactedRevision),
                $"previous pair of {change}: {previous}");
        }
    }
}
