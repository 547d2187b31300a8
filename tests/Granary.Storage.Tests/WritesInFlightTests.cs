using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Binary;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Outcomes;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores.Memory;

namespace Granary.Storage.Tests;

public sealed class WritesInFlightTests : IDisposable
{
    private readonly Replica _replica = new(new MemoryStore());
    private long _index;

    public WritesInFlightTests() => StartTerm(1);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void Each_write_of_a_batch_gets_its_original_response_also_after_a_compaction()
    {
        var (random, rebuilt) = (new Random(1), 0);
        for (var term = 1; term <= 100; term++)
        {
            var requests = Enumerable.Range(0, 6).Select(_ => RandomTxn(random)).ToList();
            var origins = requests.ConvertAll(_ => _replica.InFlight.Begin(term));
            var revision = _replica.State.Revision;
            var responses = Commit([.. requests.Zip(origins)]);
            Apply(new CompactionRecord(responses[^1].Header.Revision));
            StartTerm(term + 1);
            foreach (var (request, origin, response) in requests.Zip(origins, responses))
            {
                var outcome = _replica.InFlight.OutcomeOf(origin, out var applied);
                Assert.Equal(response.Header.Revision > revision ? WriteOutcome.Applied : WriteOutcome.Dropped, outcome);
                if (outcome == WriteOutcome.Applied)
                {
                    Assert.True(applied.View.CompactedRevision < applied.Revision);
                    Assert.Equal(response, applied.Replay().Txn(request, Cancellation));
                    rebuilt++;
                }

                revision = response.Header.Revision;
                _replica.InFlight.End(origin);
            }
        }

        Assert.InRange(rebuilt, 100, 599);
        Assert.Equal(1, _replica.OpenViewCount);
    }

    [Fact]
    public void A_write_is_pending_until_its_record_or_a_later_term_is_published()
    {
        var (logged, lost) = (_replica.InFlight.Begin(1), _replica.InFlight.Begin(1));
        var put = new TxnRequest { Success = { new RequestOp { RequestPut = new() { Key = ByteString.CopyFrom(1) } } } };
        Commit([(put, lost with { Process = lost.Process + 1 }), (put, logged)]);
        Assert.Equal(WriteOutcome.Pending, OutcomeOf(logged));
        _replica.Publish();
        Assert.Equal((WriteOutcome.Applied, WriteOutcome.Pending), (OutcomeOf(logged), OutcomeOf(lost)));
        StartTerm(2);
        Assert.Equal(WriteOutcome.Dropped, OutcomeOf(lost));
    }

    [Fact]
    public void A_snapshot_leaves_the_outcome_of_a_missing_write_unknown()
    {
        var origin = _replica.InFlight.Begin(1);
        _replica.Replace(static _ => { });
        StartTerm(2);
        Assert.Equal(WriteOutcome.Unknown, OutcomeOf(origin));
    }

    private static TxnRequest RandomTxn(Random random)
    {
        var read = new RequestOp { RequestRange = new() { Key = Key(), RangeEnd = ByteString.CopyFrom(0) } };
        return new TxnRequest
        {
            Compare = { new Compare { Key = Key(), Target = Compare.Types.CompareTarget.Version, Version = random.Next(2) } },
            Success = { read, new RequestOp { RequestPut = new() { Key = Key(), Value = Key(), PrevKv = true } }, read },
            Failure = { new RequestOp { RequestDeleteRange = new() { Key = Key(), RangeEnd = Key(), PrevKv = true } }, read },
        };

        ByteString Key() => ByteString.CopyFrom((byte)random.Next(1, 8));
    }

    private WriteOutcome OutcomeOf(WriteOrigin origin) => _replica.InFlight.OutcomeOf(origin, out _);

    private List<TxnResponse> Commit(List<(TxnRequest Request, WriteOrigin Origin)> writes)
    {
        using var view = _replica.View();
        var batch = new BatchEvaluation(view);
        var responses = writes.ConvertAll(
            one => (TxnResponse)batch.Write(one.Request, Caller.Server with { Origin = one.Origin }, Cancellation));
        Apply(new OriginsRecord(batch.Origins ?? [], new CommitsRecord(batch.FirstRevision, batch.Commits, batch.LeaseChanges)));
        return responses;
    }

    private void StartTerm(long term)
    {
        Apply(new TermRecord(term, 1, 1, 1, RangeMap.SplitAt([])));
        _replica.Publish();
    }

    private void Apply(LogRecord record)
    {
        var encoded = new ByteWriter();
        record.Encode(encoded);
        _replica.Apply(++_index, LogRecord.Decode(encoded.Written));
    }
}
