namespace Granary.Benchmarks.Load;

/// <summary>The operation that every client repeats.</summary>
internal enum Workload
{
    /// <summary>Puts a key.</summary>
    Put,

    /// <summary>Reads a key, linearizably.</summary>
    Range,

    /// <summary>Reads a key four times out of five, else puts it.</summary>
    Mixed,

    /// <summary>Puts a key if it is unchanged since it was last seen, and otherwise reads it, as a Kubernetes update does.</summary>
    Txn,

    /// <summary>Puts eight keys in one txn.</summary>
    TxnOfPuts,

    /// <summary>Reads 500 consecutive keys: one page of a long list.</summary>
    Page,

    /// <summary>Reads 10,000 consecutive keys.</summary>
    List,

    /// <summary>
    /// Like <see cref="Txn"/>, but every 500th operation is a list of ten pages of 500 keys at one revision. Each key is attached to a
    /// lease, and watches receive every update.
    /// </summary>
    Kubernetes,

    /// <summary>Like <see cref="Kubernetes"/>, but as recorded from kube-apiserver: no leases, and every tenth request is a get.</summary>
    ApiServer,

    /// <summary>Like <see cref="ApiServer"/>, but without pages, as when the API server lists from its watch cache.</summary>
    ApiServerWithoutPages,
}
