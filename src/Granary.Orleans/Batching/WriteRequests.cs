using System.Diagnostics;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Orleans;

namespace Granary.Orleans.Batching;

/// <summary>Sends writes as one request: as a <see cref="WriteBatch"/> where the store takes that, and otherwise as nested txns.</summary>
/// <remarks>
/// Any other server ignores the batch's field, and responds to an empty txn. So an attempt has no effect there, and a response without
/// outcomes shows it. A batch without operations finds out first, because the loss of a real one's response would be an unknown outcome.
/// </remarks>
internal sealed class WriteRequests(ICalls calls)
{
    // A server may have been upgraded.
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMinutes(1);

    private volatile bool _takesBatches;
    private long _probedAt;

    /// <summary>Returns the outcomes in the order of the writes, which must have the same mark.</summary>
    public async Task<IEnumerable<WriteResult>> Send(IReadOnlyList<StoreWrite> writes, CancellationToken cancellationToken)
    {
        if (_takesBatches)
        {
            var response = await calls.Invoke(UnaryMethods.Txn, Encode(writes), cancellationToken).ConfigureAwait(false);
            if (!response.Outcomes.IsEmpty)
            {
                return ResultsOf(response, writes.Count);
            }

            _takesBatches = false;
        }

        ProbeIfDue();
        var results = await SendAsTxn(writes, cancellationToken).ConfigureAwait(false);
        return results.Select(static result => new WriteResult(result.Revision, result.HasSucceeded));
    }

    /// <summary>The same for writes that may read, with the results of their operations.</summary>
    public async Task<IEnumerable<TxnResult>> SendAsTxn(IReadOnlyList<StoreWrite> writes, CancellationToken cancellationToken)
    {
        if (writes is [var only])
        {
            return [await new Txn(calls).If(only.If).Then(only.MarkedThen).Else(only.Else).CommitAsync(cancellationToken)];
        }

        List<TxnRequest> parts = [.. writes.Select(static write => Op.Txn(write.If, write.Then, write.Else).Request.RequestTxn)];
        parts.AddRange(StoreWrite.SharedPuts(writes).Select(static put => new TxnRequest { Success = { put.Request } }));
        var written = await new Txn(calls, WriteBatch.Nest(parts)).CommitAsync(cancellationToken).ConfigureAwait(false);
        return written.Results.Take(writes.Count)
            .Select(part => new TxnResult(written.Revision, part.Txn?.HasSucceeded ?? true, part.Txn?.Results ?? [part]));
    }

    /// <summary>Finds out whether the store takes batches.</summary>
    public async Task<bool> Probe()
    {
        Volatile.Write(ref _probedAt, Stopwatch.GetTimestamp());
        var request = Encode([new StoreWrite(Key: default, ValueBytes: 0)]);
        var response = calls.PassesBatches ? await calls.Invoke(UnaryMethods.ReadTxn, request, CancellationToken.None) : null;
        return _takesBatches = response is { Outcomes.IsEmpty: false };
    }

    /// <summary>The shared puts of a lone write depend on its conditions. Those of several are a write of their own.</summary>
    public static TxnRequest Encode(IReadOnlyList<StoreWrite> writes)
    {
        if (StoreWrite.SharedPuts(writes) is [_, ..] shared)
        {
            writes = writes is [var only] ? [only with { Then = [.. only.Then, .. shared] }] : [.. writes, new(default, 0, shared)];
        }

        var writer = new BatchWriter(writes.Sum(SizeOf));
        foreach (var write in writes)
        {
            writer.Begin(write.If.Length, write.Then.Length);
            foreach (var condition in write.If)
            {
                writer.Add(condition.Compare);
            }

            foreach (var operation in write.Then)
            {
                writer.Add(operation.Request);
            }
        }

        return writer.ToRequest();
    }

    private static int SizeOf(StoreWrite write)
    {
        var size = BatchFormat.WriteHeadBytes;
        foreach (var condition in write.If)
        {
            size += BatchWriter.SizeOf(condition.Compare);
        }

        foreach (var operation in write.Then)
        {
            size += BatchWriter.SizeOf(operation.Request);
        }

        return size;
    }

    private static WriteResult[] ResultsOf(TxnResponse response, int count)
    {
        var results = new WriteResult[count];
        for (var i = 0; i < count; i++)
        {
            results[i] = new WriteResult(response.Header.Revision, response.Outcomes[i] == 1);
        }

        return results;
    }

    private void ProbeIfDue()
    {
        var last = Volatile.Read(ref _probedAt);
        var isDue = last == 0 || Stopwatch.GetElapsedTime(last) > ProbeInterval;
        if (isDue && Interlocked.CompareExchange(ref _probedAt, Stopwatch.GetTimestamp(), last) == last)
        {
            // It belongs to no caller's trace, and a failure only leaves the writes as they are.
            ThreadPool.UnsafeQueueUserWorkItem(static self => self.Probe().Ignore(), this, preferLocal: false);
        }
    }
}

/// <param name="Revision">The revision of the store after the write.</param>
/// <param name="HasSucceeded">Whether its conditions held.</param>
internal readonly record struct WriteResult(long Revision, bool HasSucceeded);
