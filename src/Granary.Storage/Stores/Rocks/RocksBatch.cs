using System.Runtime.InteropServices;
using Granary.Storage.Binary;

namespace Granary.Storage.Stores.Rocks;

/// <summary>Changes of a <see cref="RocksStore"/>, gathered in any order.</summary>
internal sealed class RocksBatch : IStoreBatch, IOrderedChanges, IComparer<RocksBatch.Change>
{
    // A step of a bulk deletion holds up to 1 MiB plus one key-value. Allocating a buffer for each step would keep the garbage collector busy.
    private const int BytesKept = 4 << 20;

    private readonly Changes[] _families = [.. Families.All.Select(static _ => new Changes())];
    private ByteWriter _bytes = new();

    internal enum Kind : byte
    {
        Put,
        Deletion,
        RangeDeletion,
    }

    /// <summary>Keys and values of all changes.</summary>
    public ReadOnlySpan<byte> Bytes => _bytes.Written;

    /// <summary>How many changes there are.</summary>
    public int Count => _families.Sum(static family => family.All.Count);

    /// <summary>Whether a range of keys is deleted.</summary>
    public bool HasRanges => Array.Exists(_families, static family => family.HasRanges);

    public void Put(Family family, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => Add(family, Kind.Put, key, value);

    public void Delete(Family family, ReadOnlySpan<byte> key) => Add(family, Kind.Deletion, key, default);

    public void DeleteRange(Family family, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end) => Add(family, Kind.RangeDeletion, start, end);

    /// <summary>The changes of a family. Those of one key are in the order in which they were made.</summary>
    public ReadOnlySpan<Change> ChangesOf(Family family) => CollectionsMarshal.AsSpan(_families[(int)family].All);

    public void AddTo(IChangeWriter batch)
    {
        foreach (var family in Families.All)
        {
            Arrange(_families[(int)family]);
            foreach (ref readonly var change in ChangesOf(family))
            {
                switch (change.Kind)
                {
                    case Kind.Put:
                        batch.Put(family, KeyOf(change), ValueOf(change));
                        break;
                    case Kind.Deletion:
                        batch.Delete(family, KeyOf(change));
                        break;
                    default:
                        batch.DeleteRange(family, KeyOf(change), ValueOf(change));
                        break;
                }
            }
        }
    }

    /// <summary>Empties the batch, and releases its buffer if that has grown very large.</summary>
    public void Clear()
    {
        foreach (var family in _families)
        {
            family.Clear();
        }

        _bytes = Bytes.Length > BytesKept ? new ByteWriter() : _bytes;
        _bytes.Clear();
    }

    int IComparer<Change>.Compare(Change x, Change y) => KeyOf(x).SequenceCompareTo(KeyOf(y)) is var order and not 0 ? order : x.Start - y.Start;

    public void Dispose()
    {
        // The batch holds only managed memory.
    }

    private void Add(Family family, Kind kind, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var changes = _families[(int)family];
        changes.HasRanges |= kind == Kind.RangeDeletion;
        changes.IsInOrder = changes.IsInOrder && (changes.All.Count == 0 || KeyOf(changes.All[^1]).SequenceCompareTo(key) < 0);
        changes.All.Add(new Change(kind, _bytes.Written.Length, key.Length, value.Length));
        _bytes.Bytes(key);
        _bytes.Bytes(value);
    }

    /// <summary>Sorts the changes by key, and keeps only the last change of each key.</summary>
    private void Arrange(Changes family)
    {
        // A range deletion must stay after the earlier writes to its range.
        if (family.IsInOrder || family.HasRanges)
        {
            return;
        }

        var all = CollectionsMarshal.AsSpan(family.All);
        all.Sort(this);
        var count = 0;
        for (var i = 0; i < all.Length; i++)
        {
            if (i + 1 == all.Length || !KeyOf(all[i]).SequenceEqual(KeyOf(all[i + 1])))
            {
                all[count++] = all[i];
            }
        }

        CollectionsMarshal.SetCount(family.All, count);
        family.IsInOrder = true;
    }

    private ReadOnlySpan<byte> KeyOf(in Change change) => _bytes.Written.Slice(change.Start, change.KeyLength);

    private ReadOnlySpan<byte> ValueOf(in Change change) => _bytes.Written.Slice(change.Start + change.KeyLength, change.ValueLength);

    /// <param name="Kind">The kind of change.</param>
    /// <param name="Start">The offset of the key in the batch's buffer. The value, or the end of the range, follows it.</param>
    /// <param name="KeyLength">Bytes of the key.</param>
    /// <param name="ValueLength">Bytes of the value or of the range end.</param>
    internal readonly record struct Change(Kind Kind, int Start, int KeyLength, int ValueLength);

    /// <summary>The changes of one family.</summary>
    private sealed class Changes
    {
        public List<Change> All { get; } = [];

        public bool HasRanges { get; set; }

        public bool IsInOrder { get; set; } = true;

        public void Clear()
        {
            All.Clear();
            (HasRanges, IsInOrder) = (false, true);
        }
    }
}
