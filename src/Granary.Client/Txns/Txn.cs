using Granary.Client.Connections;
using Granary.Protos;

namespace Granary.Client;

/// <summary>Builds a transaction: conditions, and two lists of operations of which one is applied atomically.</summary>
/// <example>
/// <code>
/// // Compare-and-swap: write only if the key has not changed since it was read.
/// var current = await client.GetAsync("owner");
/// var result = await client.Txn()
///     .If(When.ModRevision("owner") == (current?.ModRevision ?? 0))
///     .Then(Op.Put("owner", "alice"))
///     .Else(Op.Range("owner"))
///     .CommitAsync();
/// Console.WriteLine(result.HasSucceeded);
/// </code>
/// </example>
public sealed class Txn
{
    private readonly ICalls _calls;
    private readonly TxnRequest _request;

    internal Txn(ICalls calls, TxnRequest? request = null) => (_calls, _request) = (calls, request ?? new());

    internal ICalls Calls => _calls;

    /// <summary>
    /// Adds conditions, all of which must hold. A transaction without conditions applies the operations of <see cref="Then(ReadOnlySpan{Operation})"/>.
    /// </summary>
    public Txn If(params ReadOnlySpan<Condition> conditions)
    {
        foreach (var condition in conditions)
        {
            _request.Compare.Add(condition.Compare);
        }

        return this;
    }

    /// <summary>Adds operations that are applied if all conditions hold.</summary>
    public Txn Then(params ReadOnlySpan<Operation> operations)
    {
        foreach (var operation in operations)
        {
            _request.Success.Add(operation.Request);
        }

        return this;
    }

    /// <summary>Adds operations that are applied if any condition fails.</summary>
    public Txn Else(params ReadOnlySpan<Operation> operations)
    {
        foreach (var operation in operations)
        {
            _request.Failure.Add(operation.Request);
        }

        return this;
    }

    /// <summary>Executes the transaction.</summary>
    /// <exception cref="GranaryException">
    /// The server rejected the transaction or did not respond. See <see cref="GranaryException.MayHaveHappened"/>.
    /// </exception>
    public async Task<TxnResult> CommitAsync(CancellationToken cancellationToken = default)
    {
        if (_request.Success.Count + _request.Failure.Count > 0 || _request.Compare.Count == 0)
        {
            return TxnResult.Of(
                await _calls.Invoke(IsRead(_request) ? UnaryMethods.ReadTxn : UnaryMethods.Txn, _request, cancellationToken)
                    .ConfigureAwait(false));
        }

        // etcd treats a transaction without operations as serializable, so its conditions could see stale data. A read makes it
        // linearizable.
        var read = new RequestOp { RequestRange = new RangeRequest { Key = _request.Compare[0].Key, KeysOnly = true } };
        var readOnly = new TxnRequest { Compare = { _request.Compare }, Success = { read }, Failure = { read } };
        var response = await _calls.Invoke(UnaryMethods.ReadTxn, readOnly, cancellationToken).ConfigureAwait(false);
        return TxnResult.Of(response) with { Results = [] };
    }

    /// <summary>Executes a transaction of reads on a replica in this process. Returns null if that takes a request.</summary>
    internal TxnResult? TryReadLocally() => _calls.Local?.TryRead(_request) is { } response ? TxnResult.Of(response) : null;

    private static bool IsRead(TxnRequest request) => request.Success.Concat(request.Failure).All(static operation => operation.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange => true,
        RequestOp.RequestOneofCase.RequestTxn => IsRead(operation.RequestTxn),
        _ => false,
    });
}
