using System.Buffers;
using System.Diagnostics;
using Granary.Files;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Storage.Replicas.Views;

namespace Granary.Storage.Replicas;

/// <summary>
/// A checksum of all key-values that exist at a revision. It depends on nothing else: consistent members have the same checksum, and a
/// compaction does not change it for any revision that is still readable.
/// </summary>
public static class StateHash
{
    private const int KeyValuesPerCheck = 1024;

    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public static uint Of(ReplicaView view, long revision, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();

        // As in etcd, hash the bucket name first, so that an empty store is not mistaken for one without a checksum.
        var hash = Crc32C.Compute("key"u8);
        var scanned = 0;
        var field = new ArrayBufferWriter<byte>();
        using var cursor = view.Scan(KeyRange.All, revision);
        while (cursor.MoveNext(cancellationToken))
        {
            if (++scanned % KeyValuesPerCheck == 0)
            {
                cancellationToken.ThrowIfCancellationRequested();
            }

            // The encoding includes field lengths, so different states never produce the same bytes.
            field.ResetWrittenCount();
            cursor.WriteTo(field, withValue: true);
            hash = Crc32C.Continue(hash, KvsField.WithoutHead(field.WrittenSpan));
        }

        view.Metrics.Hash.Record(Stopwatch.GetElapsedTime(start).TotalSeconds);
        return hash;
    }
}
