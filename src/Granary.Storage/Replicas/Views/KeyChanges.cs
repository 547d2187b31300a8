using Google.Protobuf;

namespace Granary.Storage.Replicas.Views;

/// <summary>Recent key creations and deletions, used to convert a key count from one revision to another. Bounded: the oldest are dropped.</summary>
/// <param name="revision">The revision before the first change.</param>
internal sealed class KeyChanges(long revision)
{
    // The later pages of a list read a recent revision. One that is older than these changes scans the changed parts.
    private const int MaxChanges = 1 << 14;

    // The limit on the total size of the keys.
    private const long MaxBytes = 4 << 20;

    // The newest changes, each at its number modulo the length.
    private (long Revision, ByteString Key, int Difference)[] _ring = new (long, ByteString, int)[64];
    private long _first;
    private long _next;
    private long _bytes;

    /// <summary>All changes after this revision are retained.</summary>
    public long Since { get; private set; } = revision;

    /// <param name="revision">The revision, which must not be less than that of the previous change.</param>
    /// <param name="key">The key.</param>
    /// <param name="difference">1 for a created key, -1 for a deleted key.</param>
    public void Add(long revision, ByteString key, int difference)
    {
        if (_next - _first == _ring.Length)
        {
            MakeSpace();
        }

        _ring[_next++ % _ring.Length] = (revision, key, difference);
        _bytes += key.Length;
        while (_bytes > MaxBytes)
        {
            DropOldest();
        }
    }

    /// <summary>The changes after a revision, newest first.</summary>
    public IEnumerable<(long Revision, ByteString Key, int Difference)> After(long revision)
    {
        for (var i = _next - 1; i >= _first; i--)
        {
            var change = _ring[i % _ring.Length];
            if (change.Revision <= revision)
            {
                yield break;
            }

            yield return change;
        }
    }

    /// <summary>Drops all changes up to a revision, which must not be less than that of the last change.</summary>
    public void Forget(long revision)
    {
        Array.Clear(_ring);
        _first = _next;
        _bytes = 0;
        Since = revision;
    }

    private void DropOldest()
    {
        ref var oldest = ref _ring[_first++ % _ring.Length];
        Since = oldest.Revision;
        _bytes -= oldest.Key.Length;
        oldest = default;
    }

    private void MakeSpace()
    {
        if (_ring.Length == MaxChanges)
        {
            DropOldest();
            return;
        }

        var grown = new (long, ByteString, int)[_ring.Length * 2];
        for (var i = _first; i < _next; i++)
        {
            grown[i % grown.Length] = _ring[i % _ring.Length];
        }

        _ring = grown;
    }
}
