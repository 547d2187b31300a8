using Granary.Storage.Copies;
using Granary.Storage.Replicas.Versions;

namespace Granary.Snapshots.Ordering;

/// <summary>Walks the records of a state by revision and sub-revision, puts and deletes.</summary>
internal sealed class RecordCursor
{
    private readonly RunMerge _keyValues;
    private readonly SpoolReader _tombstones;
    private readonly bool _withData;
    private bool _keyValuesLeft;

    // The next delete.
    private long _tombstoneRevision;
    private int _tombstoneSub;
    private byte[] _tombstoneKey = new byte[256];
    private int _tombstoneKeyBytes;

    private bool _onTombstone;

    internal RecordCursor(RunMerge keyValues, SpoolReader tombstones, bool withData)
    {
        _keyValues = keyValues;
        _tombstones = tombstones;
        _withData = withData;
        _keyValuesLeft = _keyValues.MoveNext();
        ReadTombstone();
    }

    public RevisionKey Revision { get; private set; }

    /// <summary>Bytes of the record's KeyValue message.</summary>
    public int Bytes { get; private set; }

    /// <summary>Moves to the next record. The current one must have been consumed.</summary>
    public bool MoveNext()
    {
        _onTombstone = !_keyValuesLeft || (_tombstoneRevision, _tombstoneSub).CompareTo((_keyValues.Revision, _keyValues.Sub)) < 0;
        if (!_onTombstone)
        {
            Revision = new RevisionKey(_keyValues.Revision, _keyValues.Sub, false);
            Bytes = _keyValues.Bytes;
            return true;
        }

        if (_tombstoneRevision == long.MaxValue)
        {
            return false;
        }

        Revision = new RevisionKey(_tombstoneRevision, _tombstoneSub, true);
        Bytes = new KeyValueWire { Key = _tombstoneKey.AsSpan(0, _tombstoneKeyBytes) }.Size();
        return true;
    }

    /// <summary>Consumes the current record, and copies its message if the pass reads data.</summary>
    /// <param name="target">Exactly as large as the message; empty without data.</param>
    public void Take(Span<byte> target)
    {
        if (_onTombstone)
        {
            if (_withData)
            {
                new KeyValueWire { Key = _tombstoneKey.AsSpan(0, _tombstoneKeyBytes) }.Write(target);
            }

            ReadTombstone();
            return;
        }

        if (_withData)
        {
            _keyValues.Take(target);
        }

        _keyValuesLeft = _keyValues.MoveNext();
    }

    private void ReadTombstone()
    {
        if (_tombstones.IsAtEnd)
        {
            _tombstoneRevision = long.MaxValue;
            return;
        }

        _tombstoneRevision = _tombstones.ReadInt64();
        _tombstoneSub = _tombstones.ReadInt32();
        _tombstoneKeyBytes = _tombstones.ReadInt32();
        if (_tombstoneKey.Length < _tombstoneKeyBytes)
        {
            _tombstoneKey = new byte[_tombstoneKeyBytes];
        }

        _tombstones.Read(_tombstoneKey.AsSpan(0, _tombstoneKeyBytes));
    }
}
