using Granary.Protos;

namespace Granary.Client;

/// <summary>Creates the operations of a transaction.</summary>
public static class Op
{
    /// <summary>Creates or updates a key.</summary>
    public static Operation Put(Bytes key, Bytes value, PutOptions? options = null) =>
        new(new RequestOp { RequestPut = (options ?? PutOptions.Default).Request(key, value) });

    /// <summary>Deletes the keys in a range.</summary>
    public static Operation Delete(KeyRange range, DeleteOptions? options = null) =>
        new(new RequestOp { RequestDeleteRange = (options ?? DeleteOptions.Default).Request(range) });

    /// <summary>Reads the key-values in a range.</summary>
    public static Operation Range(KeyRange range, RangeOptions? options = null) =>
        new(new RequestOp { RequestRange = (options ?? RangeOptions.Default).Request(range) });

    /// <summary>
    /// Creates a nested transaction. Like those of the outer transaction, its conditions are evaluated before any operation is applied.
    /// </summary>
    public static Operation Txn(IEnumerable<Condition> conditions, IEnumerable<Operation> then, IEnumerable<Operation> otherwise)
    {
        ArgumentNullException.ThrowIfNull(conditions);
        ArgumentNullException.ThrowIfNull(then);
        ArgumentNullException.ThrowIfNull(otherwise);
        var txn = new TxnRequest();
        txn.Compare.AddRange(conditions.Select(static condition => condition.Compare));
        txn.Success.AddRange(then.Select(static operation => operation.Request));
        txn.Failure.AddRange(otherwise.Select(static operation => operation.Request));
        return new Operation(new RequestOp { RequestTxn = txn });
    }
}
