using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Binary;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.TestSupport;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Replication.Tests.Commits;

/// <summary>How a follower's replica handles records that it cannot apply, or has no disk space for.</summary>
public sealed class FollowerTests : IDisposable
{
    private readonly FillingStore _store = new();
    private readonly Replica _replica;
    private readonly Follower _follower;

    public FollowerTests()
    {
        _replica = new Replica(_store);
        _follower = new Follower(_replica, NullLogger.Instance, TestContext.Current.CancellationToken);
        _follower.Begin();
    }

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void A_record_that_fails_partway_is_discarded_with_its_group()
    {
        Assert.True(_follower.Take(0, 1, [Record(2, Put("a", 2))]));

        // The last change refers to a version that this replica does not have.
        var torn = Record(4, Put("b", 4), Put("c", 4) with { PreviousModRevision = 3 });
        Assert.Throws<InvalidOperationException>(() => _follower.Take(0, 2, [Record(3, Put("a", 3) with { PreviousModRevision = 2 }), torn]));
        Assert.Throws<InvalidOperationException>(() => _follower.Read((after, _, replay) => replay(after + 1, torn)));
        Assert.Equal((1, 2), (_replica.State.AppliedIndex, _replica.State.Revision));
        using var again = new Replica(_store);
        Assert.Equal((1, 2), (again.State.AppliedIndex, again.State.Revision));
    }

    [Fact]
    public async Task A_follower_continues_without_disk_space_for_a_flush()
    {
        // Each value is half of the flush threshold.
        var value = ByteString.CopyFrom(new byte[33 << 20]);
        _store.CannotFlush = true;
        Assert.True(_follower.Take(0, 1, [.. Enumerable.Range(2, 4).Select(revision => Record(revision, Put($"k{revision}", revision, value)))]));
        Assert.Equal(4, _replica.State.AppliedIndex);
        await Eventually.Holds("a flush is tried", () => Task.FromResult(_store.Refusals > 0), TimeSpan.FromSeconds(60), TestContext.Current.CancellationToken);
    }

    private static Effect Put(string key, long revision, ByteString? value = null) => new(
        IsDelete: false,
        new KeyValue { Key = ByteString.CopyFromUtf8(key), Value = value ?? ByteString.Empty, ModRevision = revision, CreateRevision = revision, Version = 1 },
        PreviousModRevision: 0,
        Previous: null);

    private static byte[] Record(long revision, params Effect[] effects)
    {
        var bytes = new ByteWriter();
        new CommitsRecord(revision, [effects], []).Encode(bytes);
        return bytes.Written.ToArray();
    }
}
