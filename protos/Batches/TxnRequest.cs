namespace Granary.Protos;

public sealed partial class TxnRequest
{
    private WriteBatch? _batch;

    /// <summary>The content of <see cref="Writes"/>, which is read once; null for an ordinary txn.</summary>
    internal WriteBatch? Batch => Writes.IsEmpty ? null : _batch = ReferenceEquals(_batch?.Encoded, Writes) ? _batch : new(Writes);

    /// <summary>The same request with only etcd's fields.</summary>
    internal TxnRequest AsEtcd => Batch?.ToTxn() ?? this;
}
