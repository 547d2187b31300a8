using Google.Protobuf;
using Granary.Model;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Views;
using Granary.Storage.Stores.Memory;
using Granary.Storage.Stores.Rocks;
using SortOrder = Granary.Protos.RangeRequest.Types.SortOrder;
using SortTarget = Granary.Protos.RangeRequest.Types.SortTarget;

namespace Granary.Storage.Tests;

/// <summary>The work of a range with a limit follows that limit, and its response stays exact.</summary>
public sealed class RangeCostTests : IDisposable
{
    private const int EntriesPerStep = 256;

    private readonly StorePlace _place = new(onDisk: true);
    private Replica? _replica;
    private AppliedLog? _log;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void The_first_keys_of_a_queue_cost_no_more_after_many_deletions(int stuckKeys)
    {
        OpenOnDisk(entriesPerPause: 64);
        Put(Enumerable.Range(0, 10_100));
        for (var head = stuckKeys; head < 10_000; head += 50)
        {
            var (response, steps) = Read(new RangeRequest { Limit = stuckKeys + 50 });
            Assert.Equal(Key(head), response.Kvs[stuckKeys].Key);
            Assert.True(head < 500 || steps <= 3, $"{steps} steps after {head} deletions");
            Delete(Enumerable.Range(head, 50));
        }

        // A key among the deleted ones does not bring their cost back.
        Read(new RangeRequest { Limit = 5 });
        Put([5000]);
        var (overdue, overdueSteps) = Read(new RangeRequest { Limit = 5 });
        Assert.Equal(Key(5000), overdue.Kvs[stuckKeys].Key);
        Assert.InRange(overdueSteps, 1, 3);
    }

    [Theory]
    [InlineData(SortOrder.Ascend, 0)]
    [InlineData(SortOrder.Descend, 19_999)]
    public void Either_end_of_a_prefix_takes_a_few_steps(SortOrder order, int first)
    {
        Open(new Replica(new MemoryStore()));
        Put(Enumerable.Range(0, 20_000));
        var request = new RangeRequest { Limit = 10, SortOrder = order };
        Read(request);

        var (response, steps) = Read(request);

        Assert.Equal((Key(first), 10, 20_000, true), (response.Kvs[0].Key, response.Kvs.Count, response.Count, response.More));
        Assert.InRange(steps, 1, 3);
    }

    [Fact]
    public void A_sort_with_a_limit_holds_few_key_values()
    {
        Open(new Replica(new MemoryStore()));
        Put(Enumerable.Range(0, 5000));
        using var view = _replica!.View();
        var request = OfAll(new RangeRequest { Limit = 10, SortOrder = SortOrder.Descend, SortTarget = SortTarget.Mod });
        var bytes = 0L;

        var response = RangeEvaluation.Run(request, view, Cancellation, more => bytes += more);

        Assert.Equal(Enumerable.Range(4900, 10).Select(Key), response.Kvs.Select(static pair => pair.Key));
        Assert.InRange(bytes, 1, 20_000);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Current_and_earlier_views_agree_with_a_model_while_runs_of_keys_come_and_go(int seed)
    {
        const int Keys = 1500;
        var random = new Random(seed);
        OpenOnDisk(entriesPerPause: 32);
        var modRevisions = new SortedDictionary<int, long>();
        var views = new List<(ReplicaView View, KeyValuePair<int, long>[] Keys)>();
        for (var round = 0; round < 120; round++)
        {
            var run = Enumerable.Range(random.Next(Keys), random.Next(3) == 0 ? 1 : random.Next(1, 300)).ToList();
            foreach (var chunk in run.Chunk(100))
            {
                if (random.Next(2) == 0)
                {
                    Put(chunk);
                    Array.ForEach(chunk, number => modRevisions[number] = _replica!.State.Revision);
                }
                else
                {
                    Delete(chunk);
                    Array.ForEach(chunk, number => modRevisions.Remove(number));
                }
            }

            views.Add((_replica!.View(), [.. modRevisions]));
            if (views.Count > 4)
            {
                views[0].View.Dispose();
                views.RemoveAt(0);
            }

            for (var i = 0; i < 6; i++)
            {
                var (view, keys) = views[random.Next(views.Count)];
                var from = random.Next(2) * random.Next(Keys);
                Compare(random.Next(4) == 0 ? views[^1].View : view, view.Revision, keys, from, from + random.Next(1, 2 * Keys), random);
            }
        }

        views.ForEach(static one => one.View.Dispose());
    }

    public void Dispose()
    {
        _replica?.Dispose();
        _place.Dispose();
    }

    private static void Compare(ReplicaView view, long revision, KeyValuePair<int, long>[] keys, int from, int to, Random random)
    {
        var request = new RangeRequest
        {
            Key = Key(from),
            RangeEnd = to > 2000 ? ByteString.CopyFrom(0) : Key(to),
            Revision = revision,
            Limit = random.GetItems([0, 1, 10, 200], 1)[0],
            SortOrder = random.Next(2) == 0 ? SortOrder.Ascend : SortOrder.Descend,
            SortTarget = random.Next(3) == 0 ? SortTarget.Mod : SortTarget.Key,
            MinModRevision = random.Next(4) == 0 ? random.NextInt64(revision) : 0,
        };
        var inRange = keys.Where(pair => pair.Key >= from && pair.Key < to).ToList();
        var sign = request.SortOrder == SortOrder.Descend ? -1 : 1;
        var sorted = inRange.Where(pair => pair.Value >= request.MinModRevision)
            .OrderBy(pair => sign * (request.SortTarget == SortTarget.Mod ? pair.Value : pair.Key)).ToList();
        var expected = sorted.Take(request.Limit > 0 ? (int)request.Limit : int.MaxValue).Select(static pair => Key(pair.Key)).ToList();

        var response = RangeEvaluation.Run(request, view, Cancellation);

        Assert.True(expected.SequenceEqual(response.Kvs.Select(static pair => pair.Key)), $"{request}");
        Assert.Equal((inRange.Count, sorted.Count > expected.Count), (response.Count, response.More));
    }

    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"q/{number:D5}");

    private static RangeRequest OfAll(RangeRequest request) =>
        new(request) { Key = ByteString.CopyFromUtf8("q/"), RangeEnd = ByteString.CopyFromUtf8("q0") };

    // A step also ends after that many tombstones, so the steps measure them too.
    private void OpenOnDisk(int entriesPerPause) =>
        Open(new Replica(new RocksStore(new RocksStoreOptions { Directory = _place.StoreDirectory, EntriesPerPause = entriesPerPause })));

    private void Open(Replica replica) => (_replica, _log) = (replica, new AppliedLog(replica));

    private (RangeResponse Response, int Steps) Read(RangeRequest request)
    {
        using var view = _replica!.View();
        using var evaluation = new RangeEvaluation(OfAll(request), view);
        var steps = 1;
        while (!evaluation.Step(EntriesPerStep))
        {
            steps++;
        }

        return (evaluation.Response(), steps);
    }

    private void Put(IEnumerable<int> numbers) => Write(numbers, static key => new() { RequestPut = new() { Key = key } });

    private void Delete(IEnumerable<int> numbers) => Write(numbers, static key => new() { RequestDeleteRange = new() { Key = key } });

    private void Write(IEnumerable<int> numbers, Func<ByteString, RequestOp> operation)
    {
        foreach (var chunk in numbers.Chunk(100))
        {
            _log!.Write(new TxnRequest { Success = { chunk.Select(Key).Select(operation) } }, Cancellation);
        }
    }
}
