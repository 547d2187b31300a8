using System.Text;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Storage.Binary;
using Granary.Storage.Migrations;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Replicas.Views;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Memory;

namespace Granary.Upgrade.Tests;

/// <summary>
/// States of format 1 that last too briefly to be caught in a fixture. The store is written by hand: revisions 2 to 4 put a, b and c with a lease,
/// revision 5 revokes the lease by a bulk deletion that has removed only a so far, and revision 6 puts c again. No compaction has removed anything yet.
/// </summary>
public sealed class Format1StepTests : IDisposable
{
    private const byte LeaseId = 9;

    private static readonly IMigrationStep Step = MigrationSteps.All.Single(static step => step.Format == 1);

    private readonly MemoryStore _old = new();
    private readonly MemoryStore _new = new();

    public Format1StepTests()
    {
        Put(Family.Events, Position(2, 0), [0, 0, .. "a"u8]);
        Put(Family.Events, Position(3, 0), [0, 0, .. "b"u8]);
        Put(Family.Events, Position(4, 0), [0, 0, .. "c"u8]);
        Put(Family.Events, Position(5, 0), [1, 2, .. "a"u8]);
        Put(Family.Events, Position(6, 0), [0, 0, .. "c"u8]);
        Put(Family.History, HistoryKey("a", 2), [5, 2, 2, 1, LeaseId]);
        Put(Family.History, HistoryKey("c", 4), [5, 4, 4, 1, LeaseId]);
        Put(Family.Latest, "b"u8, [3, 3, 1, LeaseId]);
        Put(Family.Latest, "c"u8, [6, 6, 1, 0]);
        Put(Family.LeaseKeys, [0, 0, 0, 0, 0, 0, 0, LeaseId, .. "b"u8], []);
        Put(Family.Meta, [.. "bulk deletion"u8, .. Position(5, 0)], [1, 2, .. "a\0"u8, 1, LeaseId, 3]);
        Put(Family.Meta, [.. "deleted key"u8, .. Position(5, 0), .. "c"u8], [4]);
        SetCompactedRevision(-1);
    }

    [Theory]
    [InlineData(-1, "a", "+a2 +b3 +c4 -a5(2) -b5(3) -c5(4) +c6")]
    [InlineData(4, "a b c", "+c4 -a5(2) -b5(3) -c5(4) +c6")]
    [InlineData(5, "", "-a5 -b5 -c5 +c6")]
    [InlineData(6, "c", "+c6")]
    public void An_unfinished_lease_deletion_and_an_unfinished_compaction_are_completed(long compacted, string keysAtOldestRevision, string events)
    {
        SetCompactedRevision(compacted);
        using var source = _old.Snapshot();
        Step.Copy(source, _new, static _ => { });
        Step.Verify(source, _new, static _ => { });

        using var replica = new Replica(_new);
        using var view = replica.View();
        var oldest = Math.Max(compacted, 2);
        Assert.False(replica.HasBulkDeletions);
        Assert.Empty(view.AttachedKeys(LeaseId));
        Assert.Equal(keysAtOldestRevision, Keys(view, oldest));
        Assert.Equal("c", Keys(view, view.Revision));
        Assert.Equal(
            events, string.Join(' ', view.WatchedEvents(new EventPosition(oldest), view.Revision).Select(
                change => Text(view.ReadEvent(change, withPrevious: true)))));
    }

    [Fact]
    public void An_event_without_its_version_fails_the_copy()
    {
        Put(Family.Events, Position(6, 1), [0, 0, .. "d"u8]);
        using var source = _old.Snapshot();
        Assert.Contains("revision 6", Assert.Throws<InvalidDataException>(() => Step.Copy(source, _new, static _ => { })).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Family.Latest)]
    [InlineData(Family.History)]
    public void A_version_that_the_copy_lacks_fails_the_verification(Family family)
    {
        Put(family, family == Family.Latest ? "d"u8 : HistoryKey("d", 3), family == Family.Latest ? [6, 6, 1, 0] : [4, 3, 3, 1, 0]);
        using var source = _old.Snapshot();
        Step.Copy(source, _new, static _ => { });
        Assert.Throws<InvalidDataException>(() => Step.Verify(source, _new, static _ => { }));
    }

    public void Dispose()
    {
        _old.Dispose();
        _new.Dispose();
    }

    private static string Keys(ReplicaView view, long revision)
    {
        List<string> keys = [];
        using var cursor = view.Scan(KeyRange.All, revision);
        while (cursor.MoveNext(CancellationToken.None))
        {
            keys.Add(Encoding.UTF8.GetString(cursor.Key));
        }

        return string.Join(' ', keys);
    }

    private static string Text(Event change) =>
        $"{(change.Type == Event.Types.EventType.Put ? '+' : '-')}{change.Kv.Key.ToStringUtf8()}{change.Kv.ModRevision}" + (change.PrevKv is { } previous ? $"({previous.ModRevision})" : "");

    private static byte[] Position(byte revision, byte sub) => [0, 0, 0, 0, 0, 0, 0, revision, 0, 0, 0, sub];

    private static byte[] HistoryKey(string key, byte modRevision) =>
        [.. Encoding.UTF8.GetBytes(key), 0, 0, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, (byte)(0xff - modRevision)];

    private void SetCompactedRevision(long compacted)
    {
        var state = new ByteWriter();
        state.Bytes([1, 7, 1, 6]);
        state.Varint(compacted);
        state.Bytes([11, 12]);
        Put(Family.Meta, "state"u8, state.Written);
    }

    private void Put(Family family, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        using var batch = _old.CreateBatch();
        batch.Put(family, key, value);
        _old.Write(batch);
    }
}
