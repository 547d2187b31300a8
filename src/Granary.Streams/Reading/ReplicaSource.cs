using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas;

namespace Granary.Streams.Reading;

/// <summary>The changes of this process's replica. Its reads are complete when they return.</summary>
internal sealed class ReplicaSource(Replica replica, CommitFanOut fanOut) : IChangeSource
{
    public long Revision => replica.State.Revision;

    public long CompactedRevision => replica.State.CompactedRevision;

    public long LastUserRevision => fanOut.LastUserRevision;

    public IStreamCursor Open(KeyRange keys, long from, long? scanFrom = null, StreamItem? first = null, KeyRange? within = null) =>
        fanOut.Open(keys, from, scanFrom, first);

    public bool IsOnlyDeleted(ByteString key, long revision)
    {
        using var view = replica.View();
        return revision > view.CompactedRevision && view.FindPutAt(key, revision) is null;
    }

    public KeyValue? Find(KeyRange key)
    {
        using var view = replica.View();
        return view.Find(key.Start, view.Revision);
    }

    public Task<(List<KeyValue> Pairs, long Revision)> ReadAll(KeyRange keys, CancellationToken cancellationToken)
    {
        using var view = replica.View();
        using var scan = view.Scan(keys, view.Revision);
        List<KeyValue> pairs = [];
        while (scan.MoveNext(cancellationToken))
        {
            pairs.Add(scan.Read(withValue: true));
        }

        return Task.FromResult((pairs, view.Revision));
    }

    public Task<List<KeyValue>> ReadKeys(KeyRange keys, long revision, int limit, CancellationToken cancellationToken)
    {
        using var view = replica.View();
        using var scan = view.Scan(keys, Math.Max(revision, view.CompactedRevision));
        List<KeyValue> page = [];
        while (page.Count < limit && scan.MoveNext(cancellationToken))
        {
            page.Add(scan.Read(withValue: false));
        }

        return Task.FromResult(page);
    }
}
