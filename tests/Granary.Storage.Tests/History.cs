using System.Buffers.Binary;
using Google.Protobuf;
using Granary.Model;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Tests;

/// <summary>Writes to a replica and to the model, as a log would, and keeps the records.</summary>
internal sealed class History
{
    private readonly Replica _replica;
    private readonly AppliedLog _log;

    private readonly int _listedDeletions;

    public History(Replica replica, int listedDeletions = 2048)
    {
        _replica = replica;
        _listedDeletions = listedDeletions;
        _log = new AppliedLog(replica);
    }

    public ModelStore Model { get; } = new();

    public List<(long Index, byte[] Record)> Records => _log.Records;

    public void Write(IMessage request) => WriteBatch([request]);

    public void WriteBatch(IMessage[] requests)
    {
        using var view = _replica.View();
        var evaluation = new BatchEvaluation(view, listedDeletions: _listedDeletions);
        foreach (var request in requests)
        {
            // A request cannot refer to a revision that its own batch is about to commit.
            if (RandomRequests.NamesRevision(request, evaluation.FirstRevision, Model.Revision + 1))
            {
                continue;
            }

            var answer = Outcome.Of(() => evaluation.Write(request, Caller.Server, TestContext.Current.CancellationToken));
            Assert.Equal(Outcome.Of(() => Model.Write(request)), answer);
        }

        _log.Apply(evaluation);
    }

    public void Compact(long revision)
    {
        var expected = Outcome.Of(() =>
        {
            Model.Compact(revision);
            return new CompactionResponse();
        });
        var state = _replica.State;
        var error = CompactionRules.Check(revision, state.CompactedRevision, state.Revision);
        Assert.Equal(expected, error?.Text ?? new CompactionResponse().ToString());
        if (error is null)
        {
            _log.Apply(new CompactionRecord(revision));
        }
    }

    public void MustReadAlike(RangeRequest[] ranges) => MustReadAlike(_replica, ranges);

    public void MustReadAlike(Replica replica, params RangeRequest[] ranges)
    {
        using var view = replica.View();
        foreach (var range in ranges)
        {
            for (var revision = -1; revision <= Model.Revision + 1; revision++)
            {
                range.Revision = revision;
                Assert.Equal(Outcome.Of(() => Model.Range(range)), Outcome.Of(() => RangeEvaluation.Run(range, view, TestContext.Current.CancellationToken)));
                Assert.Equal(Outcome.Of(() => Model.Range(range)), Outcome.Of(() => WrittenRange.Run(range, view, entriesPerStep: 2, stepsBefore: 1)));
            }
        }

        var firstReadable = Model.CompactedRevision + 1;
        Assert.Equal(
            Model.History.Where(change => change.Revision >= firstReadable)
                .Select(change => (change.Revision, change.Key, change.KeyValue is null)),
            view.Events(firstReadable, long.MaxValue).Select(change => (change.Revision, change.ChangedKey, change.IsDelete)));
        Assert.Equal(Model.Leases, view.Leases().Select(lease => lease.Id));
        foreach (var lease in new long[] { 7, 8 })
        {
            var attached = Model.PairsAt(Model.Revision).Where(pair => pair.Lease == lease).Select(pair => pair.Key).ToList();
            Assert.Equal(attached, view.AttachedKeys(lease));
            Assert.Equal(attached.Count, view.CountAttached(lease, TestContext.Current.CancellationToken).Count);
        }

        for (var revision = Math.Max(Model.CompactedRevision, 1); revision <= Model.Revision; revision++)
        {
            var everything = ReplicaTests.Everything();
            everything.Revision = revision;
            foreach (var pair in RangeEvaluation.Run(everything, view, TestContext.Current.CancellationToken).Kvs)
            {
                Assert.Equal(pair, view.Find(pair.Key, revision));
            }
        }
    }

    /// <summary>
    /// Checks that each readable event has its key-value, and the version that its key had before that revision, unless that revision
    /// created the key-value.
    /// </summary>
    public void MustTellEventsAlike()
    {
        using var view = _replica.View();
        var first = Model.CompactedRevision + 1;
        var changes = Model.History.Where(change => change.Revision >= first).ToList();
        var before = new Dictionary<ByteString, KeyValue>();
        foreach (var (change, told) in changes.Zip(view.Events(first, long.MaxValue)))
        {
            if (told.Sub == 0)
            {
                before = Model.PairsAt(change.Revision - 1).ToDictionary(pair => pair.Key);
            }

            var message = view.ReadEvent(told, withPrevious: true);
            Assert.Equal(change.KeyValue ?? new KeyValue { Key = change.Key, ModRevision = change.Revision }, message.Kv);
            Assert.Equal(change.KeyValue?.CreateRevision == change.Revision ? null : before.GetValueOrDefault(change.Key), message.PrevKv);
        }
    }

    public void MustHoldNothingUnreadable()
    {
        _replica.Refresh();
        using var snapshot = _replica.Store.Snapshot();
        var compacted = Model.CompactedRevision;
        using var view = _replica.View();
        Assert.DoesNotContain(view.Events(0, long.MaxValue), change => change.Revision < compacted);
        using var history = snapshot.Scan(Family.History, [], null);
        while (history.MoveNext())
        {
            Assert.True(HistoryEntry.ReadEnd(history.Value) > compacted, "the history still has a pair that ended before the compacted revision");
        }

        using var events = snapshot.Scan(Family.Events, [], null);
        while (events.MoveNext())
        {
            Assert.True(
                BinaryPrimitives.ReadInt64BigEndian(events.Key) > compacted || StoredEvent.ReadPrevious(events.Value).IsEmpty,
                "an event still has a pair that ended at the compacted revision or before");
        }
    }
}
