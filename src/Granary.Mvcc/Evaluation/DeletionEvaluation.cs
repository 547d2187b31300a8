using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>Evaluates which keys a deletion or a lease revocation deletes. A large deletion is recorded as one bulk deletion.</summary>
/// <param name="batch">The state of the batch.</param>
/// <param name="evaluatesBulk">If false, a large deletion outside a txn throws <see cref="BulkDeletionException"/>.</param>
/// <param name="listedDeletions">A deletion of more keys is large.</param>
/// <param name="listedBytes">A deletion whose key-values exceed this many bytes is also large.</param>
internal sealed class DeletionEvaluation(BatchState batch, bool evaluatesBulk, int listedDeletions, long listedBytes)
{
    // A deletion also counts as large once it has scanned this multiple of the key limit in stored entries, live or not.
    private const int EntriesPerListed = 4;

    public DeleteRangeResponse Apply(DeleteRangeRequest request, bool isTxn, CancellationToken cancellationToken)
    {
        var keys = new KeyRange(request.Key, request.RangeEnd);
        var found = new List<KeyValue>();
        var count = 0;
        var bytes = 0L;
        var isLarge = false;
        if (keys.IsSingleKey)
        {
            if (batch.View.Find(request.Key, batch.View.Revision) is { } keyValue)
            {
                found.Add(keyValue);
                count = 1;
            }
        }
        else if (!keys.IsEmpty)
        {
            using var cursor = batch.View.Scan(keys, batch.View.Revision);
            while (true)
            {
                var budget = (int)Math.Min(int.MaxValue, EntriesPerListed * (listedDeletions + 1L));
                CursorMove move;
                while ((move = cursor.MoveNext(ref budget)) == CursorMove.KeyValue)
                {
                    batch.Leases.AddKeysWritten(cursor.Lease);
                    count++;
                    if (isLarge && !request.PrevKv)
                    {
                        continue;
                    }

                    // Read the value too, for the history. Reading it later takes longer and blocks other writes.
                    var keyValue = cursor.Read(withValue: true);
                    if (request.PrevKv)
                    {
                        batch.OnRead?.Invoke(keyValue.Key.Length + keyValue.Value.Length);
                    }

                    bytes += keyValue.Key.Length + keyValue.Value.Length;
                    found.Add(keyValue);
                    if (!isLarge && (count > listedDeletions || bytes > listedBytes))
                    {
                        BecomeLarge();
                    }
                }

                if (move == CursorMove.End)
                {
                    break;
                }

                cancellationToken.ThrowIfCancellationRequested();
                if (!isTxn)
                {
                    RequireMayEvaluateBulk();
                }
            }
        }

        if (isLarge)
        {
            batch.Delete(BulkDeletion.OfRange(keys, count));
        }
        else
        {
            found.ForEach(batch.Delete);
        }

        var response = new DeleteRangeResponse { Header = batch.Header(), Deleted = count };
        if (request.PrevKv)
        {
            response.PrevKvs.AddRange(found);
        }

        return response;

        void BecomeLarge()
        {
            isLarge = true;
            if (!isTxn)
            {
                RequireMayEvaluateBulk();
            }

            if (!request.PrevKv)
            {
                found.Clear();
            }
        }
    }

    /// <summary>Deletes all keys that are attached to a lease, in key order.</summary>
    public void DeleteAttached(long lease, CancellationToken cancellationToken)
    {
        if (AttachedKeyValues(lease, cancellationToken) is { } keyValues)
        {
            keyValues.ForEach(batch.Delete);
            return;
        }

        RequireMayEvaluateBulk();
        var attached = batch.View.CountAttached(lease, cancellationToken);
        if (attached.Count > 0)
        {
            batch.Delete(BulkDeletion.OfLease(lease, attached));
        }
    }

    /// <summary>The key-values attached to a lease, in key order; null if there are too many to hold in memory or to find quickly.</summary>
    private List<KeyValue>? AttachedKeyValues(long lease, CancellationToken cancellationToken)
    {
        if (batch.View.HasVeryManyAttached(lease))
        {
            return null;
        }

        var keys = batch.View.AttachedKeys(lease, (int)Math.Min(int.MaxValue, listedDeletions + 1L));
        if (keys.Count > listedDeletions)
        {
            return null;
        }

        var keyValues = new List<KeyValue>(keys.Count);
        var bytes = 0L;
        foreach (var key in keys)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var keyValue = batch.View.Find(key, batch.View.Revision) ?? throw new InvalidOperationException($"lease {lease:x} has a key that does not exist");
            keyValues.Add(keyValue);
            bytes += keyValue.Key.Length + keyValue.Value.Length;
            if (bytes > listedBytes)
            {
                return null;
            }
        }

        return keyValues;
    }

    private void RequireMayEvaluateBulk()
    {
        if (!evaluatesBulk)
        {
            throw new BulkDeletionException();
        }
    }
}
