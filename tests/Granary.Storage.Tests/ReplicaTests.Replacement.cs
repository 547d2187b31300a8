using CsCheck;
using Granary.Model;
using Granary.Mvcc.Evaluation;
using Granary.Storage.Copies;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;

namespace Granary.Storage.Tests;

public abstract partial class ReplicaTests
{
    [Fact]
    public void A_replica_serves_its_old_state_during_a_replacement_and_continues_from_the_new_one() =>
        Gen.Select(RandomRequests.Write.Array[36], RandomRequests.Range.Array[4], ListedDeletions).Seeded().Sample(
            (writes, ranges, listedDeletions) =>
            {
                using StorePlace sourcePlace = new(onDisk), place = new(onDisk);
                using Replica source = new(sourcePlace.Open()), replica = new(place.Open());
                var history = new History(source, listedDeletions);
                var compaction = new PhysicalCompaction(replica, eventsPerStep: 1);
                WriteAndCompact(..12);
                Follow();
                compaction.Step();
                var before = ReadAll();

                WriteAndCompact(12..24);
                using var copied = source.View();
                replica.Replace(store => ReplicaCopy.Fill(store, ReplicaCopy.Chunks(copied.Snapshot).Select(chunk =>
                {
                    replica.Refresh();
                    compaction.Step();
                    Assert.Equal(before, ReadAll());
                    return chunk;
                })));
                history.MustReadAlike(replica, ranges);
                Assert.Equal(source.State.Revision, replica.Feed.LastRevision);

                WriteAndCompact(24..);
                Follow();
                ApplyAllDeferred(replica);
                while (!compaction.Step())
                {
                }

                replica.Refresh();
                history.MustReadAlike(replica, ranges);
                Assert.Empty(ReplicaCheck.Run(replica.Store, null, Cancellation).Findings);

                void WriteAndCompact(Range part)
                {
                    Array.ForEach(writes[part], history.Write);
                    history.Compact(source.State.Revision - 1);
                }

                void Follow()
                {
                    foreach (var (index, record) in history.Records.Where(one => one.Index > replica.State.AppliedIndex))
                    {
                        replica.Apply(index, LogRecord.Decode(record));
                        replica.Publish();
                    }
                }

                string ReadAll()
                {
                    using var view = replica.View();
                    return RangeEvaluation.Run(Everything(), view, Cancellation).ToString();
                }
            },
            iter: Iterations / 2,
            threads: 2);
}
