using Granary.Protos;
using Granary.Snapshots.Ordering;
using Granary.Storage.Copies;
using Granary.Storage.Replicas.Versions;

namespace Granary.Snapshots;

/// <summary>
/// Buffers the changes of consecutive revisions until they are loaded into a store. One thread adds them; they are read after it has finished.
/// </summary>
public sealed class ChangeSpool : IDisposable
{
    private const int WriteBufferBytes = 64 << 10;
    private const int ReadBufferBytes = 1 << 20;

    private readonly Spool _spool;
    private byte[] _record = [];

    internal ChangeSpool(TemporarySpace space) => _spool = new Spool(space, WriteBufferBytes);

    internal long Length => _spool.Length;

    /// <summary>Adds a change. Changes must be ordered by revision, then by <paramref name="sub"/>.</summary>
    /// <param name="change">The watch event.</param>
    /// <param name="sub">Its zero-based index within its revision.</param>
    /// <exception cref="IOException">There is not enough disk space.</exception>
    public void Add(Event change, int sub)
    {
        var isDelete = change.Type == Event.Types.EventType.Delete;
        var keyValue = isDelete ? new KeyValueWire { Key = change.Kv.Key.Span } : KeyValueWire.Of(change.Kv);
        var bytes = keyValue.Size();
        Span<byte> head = stackalloc byte[sizeof(long) + (3 * sizeof(int))];
        BitConverter.TryWriteBytes(head, change.Kv.ModRevision);
        BitConverter.TryWriteBytes(head[8..], sub);
        BitConverter.TryWriteBytes(head[12..], isDelete ? 1 : 0);
        BitConverter.TryWriteBytes(head[16..], bytes);
        _spool.Write(head);
        var record = Record(bytes);
        keyValue.Write(record);
        _spool.Write(record);
    }

    public void Dispose() => _spool.Dispose();

    internal delegate void Taker(RevisionKey revision, in KeyValueWire keyValue);

    /// <summary>Passes all changes up to a revision to a callback.</summary>
    internal void Read(long lastRevision, Taker take)
    {
        var changes = new SpoolReader(_spool, 0, _spool.Length, ReadBufferBytes);
        while (!changes.IsAtEnd)
        {
            var revision = new RevisionKey(changes.ReadInt64(), changes.ReadInt32(), changes.ReadInt32() != 0);
            if (revision.Main > lastRevision)
            {
                return;
            }

            var record = Record(changes.ReadInt32());
            changes.Read(record);
            take(revision, KeyValueWire.Read(record));
        }
    }

    private Span<byte> Record(int bytes)
    {
        if (_record.Length < bytes)
        {
            _record = new byte[Math.Max(bytes, 2 * _record.Length)];
        }

        return _record.AsSpan(0, bytes);
    }
}
