using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;

namespace Granary.Mvcc.Tests;

/// <summary>Malformed requests that Granary rejects although etcd accepts them.</summary>
public sealed class RequestChecksTests
{
    private const int DeepestTxn = 40;

    [Fact]
    public void A_txn_that_is_nested_too_deeply_for_its_response_to_be_parsed_is_rejected()
    {
        var txn = Nested<TxnRequest>(DeepestTxn, static inner => new TxnRequest { Success = { new RequestOp { RequestTxn = inner } } });
        Assert.Null(RequestChecks.Check(txn, maxOps: 1000));
        Assert.Equal(txn, TxnRequest.Parser.ParseFrom(txn.ToByteArray()));
        var answer = Nested<TxnResponse>(DeepestTxn + 1, static inner => new TxnResponse { Responses = { new ResponseOp { ResponseTxn = inner } } });
        Assert.Equal(answer, TxnResponse.Parser.ParseFrom(answer.ToByteArray()));

        Assert.Equal(EtcdError.TooManyOps, RequestChecks.Check(new TxnRequest { Failure = { new RequestOp { RequestTxn = txn } } }, maxOps: 1000));
    }

    private static T Nested<T>(int depth, Func<T, T> around)
        where T : new() => depth == 1 ? new T() : around(Nested(depth - 1, around));
}
