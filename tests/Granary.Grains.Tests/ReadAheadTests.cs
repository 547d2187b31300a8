using Google.Protobuf;
using Granary.Protos;
using Granary.Storage.Replicas.Versions;
using Granary.Streams.Reading;

namespace Granary.Grains.Tests;

public sealed class ReadAheadTests
{
    private static readonly ByteString Value = ByteString.CopyFrom(new byte[64 << 10]);
    private static readonly PassLimits Limits = new(Cursors: 1, Changes: 1000, Bytes: 1 << 20);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void Two_threads_read_the_needed_events_up_to_the_limit_and_keep_their_order()
    {
        using var overtaken = new ManualResetEventSlim();
        using var changes = Enumerable.Range(1, 100).Select(Change).GetEnumerator();

        var all = new ReadAhead(changes, Limits, static change => change.Revision % 2 == 0 ? true : null, Read).Run().ToList();

        Assert.Equal(Enumerable.Range(1, 100).Select(Change), all.Select(static one => one.Change));
        var expected = Enumerable.Range(1, 100).Select(static revision => revision % 2 == 0 && revision <= 32 ? revision : (long?)null);
        Assert.Equal(expected, all.Select(static one => one.Event?.Kv.ModRevision));

        Event Read(StoredEvent change, bool withPrevious)
        {
            if (change.Revision == 10)
            {
                overtaken.Set();
            }

            Assert.True(change.Revision != 4 || overtaken.Wait(Generous, Cancellation));
            return EventOf(change);
        }
    }

    [Fact]
    public void A_failed_scan_on_the_second_thread_is_not_taken_for_the_end_of_history()
    {
        var first = Environment.CurrentManagedThreadId;
        using var failing = new ManualResetEventSlim();
        using var changes = Scan().GetEnumerator();

        Assert.Throws<IOException>(() => new ReadAhead(changes, Limits, static _ => true, Read).Run().ToList());

        IEnumerable<StoredEvent> Scan()
        {
            for (var revision = 1; Environment.CurrentManagedThreadId == first; revision++)
            {
                yield return Change(revision);
            }

            failing.Set();
            throw new IOException("a damaged block");
        }

        Event Read(StoredEvent change, bool withPrevious)
        {
            Assert.True(change.Revision == 1 || failing.Wait(Generous, Cancellation));
            return EventOf(change);
        }
    }

    private static StoredEvent Change(int revision) => new(revision, 0, IsDelete: false, ByteString.Empty, PreviousModRevision: 0);

    private static Event EventOf(StoredEvent change) => new() { Kv = new KeyValue { ModRevision = change.Revision, Value = Value } };
}
