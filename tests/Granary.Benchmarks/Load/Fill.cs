using Granary.Protos;

namespace Granary.Benchmarks.Load;

/// <summary>Puts every key of a key space once, as fast as the server accepts them.</summary>
internal static class Fill
{
    // etcd takes at most 128 operations and 1.5 MiB in a txn.
    private const int MaxPutsPerTxn = 100;
    private const int MaxTxnBytes = 1 << 20;
    private const int TxnsInFlight = 16;
    private const int Connections = 4;

    public static Task Run(Uri endpoint, KeySpace keys, CancellationToken cancellationToken) =>
        Put(endpoint, keys, [.. Enumerable.Range(0, keys.Count)], cancellationToken);

    /// <summary>Puts some keys again, in random order. They are the same for every server.</summary>
    public static Task Overwrite(Uri endpoint, KeySpace keys, int count, CancellationToken cancellationToken)
    {
        int[] indexes = [.. Enumerable.Range(0, keys.Count)];
        new Random(keys.Seed).Shuffle(indexes);
        return Put(endpoint, keys, indexes[..count], cancellationToken);
    }

    private static async Task Put(Uri endpoint, KeySpace keys, int[] indexes, CancellationToken cancellationToken)
    {
        var connections = Connection.Open(endpoint, Connections);
        try
        {
            var next = 0;
            await Task.WhenAll(Enumerable.Range(0, TxnsInFlight).Select(i => Task.Run(
                async () =>
                {
                    var kv = connections[i % Connections].Kv;
                    for (var first = Take(); first < indexes.Length; first = Take())
                    {
                        using var call = kv.TxnAsync(Puts(keys, indexes.AsSpan(first)), cancellationToken: cancellationToken);
                        await call.ResponseAsync;
                    }
                },
                cancellationToken)));

            int Take() => Interlocked.Add(ref next, PutsPerTxn(keys)) - PutsPerTxn(keys);
        }
        finally
        {
            foreach (var connection in connections)
            {
                connection.Dispose();
            }
        }
    }

    private static int PutsPerTxn(KeySpace keys) => Math.Clamp(MaxTxnBytes / (keys.Value(0).Length + 1), 1, MaxPutsPerTxn);

    private static TxnRequest Puts(KeySpace keys, ReadOnlySpan<int> remaining)
    {
        var txn = new TxnRequest();
        foreach (var i in remaining[..Math.Min(PutsPerTxn(keys), remaining.Length)])
        {
            txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = keys.Key(i), Value = keys.Value(i) } });
        }

        return txn;
    }
}
