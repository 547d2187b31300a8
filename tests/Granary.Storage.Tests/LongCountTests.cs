using Google.Protobuf;
using Granary.Model;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Stores.Memory;

namespace Granary.Storage.Tests;

public sealed class LongCountTests : IDisposable
{
    private const int Keys = 13_000;

    private readonly Replica _replica = new(new MemoryStore());
    private readonly AppliedLog _log;

    public LongCountTests()
    {
        _log = new AppliedLog(_replica);
        foreach (var chunk in Enumerable.Range(0, Keys).Chunk(100))
        {
            var puts = chunk.Select(number => new RequestOp { RequestPut = new() { Key = Key(number) } });
            _log.Write(new TxnRequest { Success = { puts } }, TestContext.Current.CancellationToken);
        }
    }

    [Fact]
    public void A_count_that_is_always_canceled_after_a_part_of_the_keys_finishes_when_it_is_retried()
    {
        using var view = _replica.View();
        var attempts = Enumerable.Range(0, 3).Select(_ =>
        {
            using var count = new RangeCount(view, KeyRange.All, view.Revision);
            var budget = 5000;
            return count.Step(ref budget) ? count.Count : -1;
        });

        Assert.Equal([-1, -1, Keys], attempts.ToList());
    }

    [Fact]
    public void Interleaved_counts_of_overlapping_ranges_are_exact()
    {
        using var view = _replica.View();
        (int From, int To)[] ranges = [(0, Keys), (1, 4097), (0, 4097), (3000, 12_000), (4096, 8193), (77, Keys)];
        for (var round = 0; round < 2; round++)
        {
            var counts = ranges.Select(range => new RangeCount(view, new KeyRange(Key(range.From), Key(range.To)), view.Revision)).ToList();
            for (var running = counts.ToList(); running.Count > 0;)
            {
                running.RemoveAll(count => 700 is var budget && count.Step(ref budget));
            }

            Assert.Equal(ranges.Select(range => (long)range.To - range.From), counts.Select(count => count.Count));
        }
    }

    [Fact]
    public void A_count_at_an_old_revision_scans_only_the_parts_that_have_changed_since()
    {
        var keys = new KeyRange(Key(0), Key(Keys));
        var revision = _replica.State.Revision;
        Assert.Equal(Keys, Count(budget: int.MaxValue));

        // More changes than the replica retains for its counts.
        _log.Write(new DeleteRangeRequest { Key = Key(5000), RangeEnd = Key(5010) }, TestContext.Current.CancellationToken);
        foreach (var chunk in Enumerable.Range(Keys + 1, 17_000).Chunk(100))
        {
            var puts = chunk.Select(number => new RequestOp { RequestPut = new() { Key = Key(number) } });
            _log.Write(new TxnRequest { Success = { puts } }, TestContext.Current.CancellationToken);
        }

        Assert.Equal(Keys, Count(budget: 1000));

        long Count(int budget)
        {
            using var view = _replica.View();
            using var count = new RangeCount(view, keys, revision);
            return count.Step(ref budget) ? count.Count : -1;
        }
    }

    public void Dispose() => _replica.Dispose();

    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"{number:D5}");
}
