using Google.Protobuf;
using Granary.Model;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Stores.Memory;

namespace Granary.Storage.Tests;

/// <summary>
/// A scan can be interrupted in bounded time, even if almost none of the stored entries belong to the state that it reads.
/// </summary>
public sealed class ScanStepTests : IDisposable
{
    private const int Keys = 5000;
    private const int EntriesPerStep = 100;

    private static readonly RangeRequest Everything = new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };

    private readonly Replica _replica = new(new MemoryStore());
    private readonly AppliedLog _log;

    public ScanStepTests() => _log = new AppliedLog(_replica);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void Over_key_values_that_are_deleted_and_not_yet_cleaned_up()
    {
        PutAll();
        _log.Write(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFromUtf8("l") }, Cancellation);
        Assert.True(_replica.HasBulkDeletions);
        MustYield(0, 0);
    }

    [Fact]
    public void Over_key_values_that_are_newer_than_the_revision()
    {
        PutAll();
        MustYield(1, 0);
    }

    [Fact]
    public void Over_key_values_that_were_put_and_superseded_after_the_revision()
    {
        PutAll();
        PutAll();
        MustYield(1, 0);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(20_000, true)]
    public void Over_key_values_that_were_deleted_before_the_revision_unless_little_has_changed_since(int changes, bool areAllLookedAt)
    {
        PutAll();
        _log.Write(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFromUtf8("l") }, Cancellation);
        while (_replica.HasBulkDeletions)
        {
            _replica.CleanUpBulkDeletion();
            _replica.Publish();
        }

        var revision = _replica.State.Revision;
        Put("z", changes);
        MustYield(revision, 0, areAllLookedAt);
    }

    public void Dispose() => _replica.Dispose();

    private void MustYield(long revision, long expectedCount, bool areAllLookedAt = true)
    {
        using var view = _replica.View();

        // First, because a completed scan lets the next one jump over the deleted keys.
        if (areAllLookedAt)
        {
            using var cursor = view.Scan(KeyRange.All, revision > 0 ? revision : view.Revision);
            Assert.Throws<OperationCanceledException>(() => cursor.MoveNext(new CancellationToken(canceled: true)));
        }

        var request = Everything.Clone();
        request.Revision = revision;
        using var evaluation = new RangeEvaluation(request, view);
        var steps = 1;
        while (!evaluation.Step(EntriesPerStep))
        {
            steps++;
        }

        Assert.Equal(expectedCount, evaluation.Response().Count);
        Assert.True(steps >= Keys / EntriesPerStep == areAllLookedAt, $"{Keys} entries were passed over in {steps} steps");
    }

    private void PutAll() => Put("k", Keys);

    private void Put(string prefix, int count)
    {
        foreach (var numbers in Enumerable.Range(0, count).Chunk(1000))
        {
            var puts = numbers.Select(i => new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8($"{prefix}{i:D5}") } });
            _log.Write(new TxnRequest { Success = { puts } }, Cancellation);
        }
    }
}
