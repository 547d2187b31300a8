using System.Buffers;
using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.InteropServices;
using Granary.Mvcc.Keys;
using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Stores.WriteBuffer;

/// <summary>
/// Puts and deletions in write order, with a hash index by key. One thread appends. Entries are immutable, so any number of threads can read without a lock,
/// each up to an entry count that it captured earlier.
/// </summary>
internal sealed class ChangeTable
{
    /// <summary>The index that means "no entry".</summary>
    public const int None = -1;

    // The table has one entry slot for this many bytes of capacity.
    private const int BytesPerEntry = 128;

    private readonly byte[] _bytes;
    private readonly Entry[] _entries;

    // The newest entry of each bucket, which links to the previous one.
    private readonly int[] _buckets;

    /// <param name="bytes">The capacity for keys and values.</param>
    public ChangeTable(int bytes)
    {
        _bytes = GC.AllocateUninitializedArray<byte>(bytes);
        _entries = GC.AllocateUninitializedArray<Entry>(bytes / BytesPerEntry);
        _buckets = new int[BitOperations.RoundUpToPowerOf2((uint)Math.Max(1, _entries.Length * 2))];
        Clear();
    }

    /// <summary>The capacity for keys and values.</summary>
    public int CapacityBytes => _bytes.Length;

    public int Count { get; private set; }

    /// <summary>Bytes of keys and values.</summary>
    public int Bytes { get; private set; }

    /// <summary>Puts minus deletions in <see cref="Family.Latest"/>. RocksDB estimates the keys in its memtable in the same way.</summary>
    public int AddedKeys { get; private set; }

    /// <summary>Whether the batch fits and contains no range deletion.</summary>
    public bool Takes(RocksBatch batch) => !batch.HasRanges && (long)Bytes + batch.Bytes.Length <= _bytes.Length && Count + batch.Count <= _entries.Length;

    /// <summary>Adds a batch for which <see cref="Takes"/> is true.</summary>
    public void Add(RocksBatch batch)
    {
        batch.Bytes.CopyTo(_bytes.AsSpan(Bytes));
        var count = Count;
        foreach (var family in Families.All)
        {
            foreach (ref readonly var change in batch.ChangesOf(family))
            {
                var start = Bytes + change.Start;
                var hash = KeyComparer.HashOf(_bytes.AsSpan(start, change.KeyLength));
                ref var bucket = ref BucketOf(family, hash);
                var isDeletion = change.Kind == RocksBatch.Kind.Deletion;
                _entries[count] = new Entry(start, change.KeyLength, change.ValueLength, hash, bucket, (byte)family, isDeletion);
                AddedKeys += family != Family.Latest ? 0 : isDeletion ? -1 : 1;

                // Publish the index last, so that a reader that sees it also sees the entry.
                Volatile.Write(ref bucket, count++);
            }
        }

        Count = count;
        Bytes += batch.Bytes.Length;
    }

    /// <summary>The newest entry of a key among the first <paramref name="count"/>, or <see cref="None"/>.</summary>
    public int Find(Family family, ReadOnlySpan<byte> key, int count)
    {
        var hash = KeyComparer.HashOf(key);
        var number = Volatile.Read(ref BucketOf(family, hash));
        while (number != None)
        {
            ref readonly var entry = ref _entries[number];
            if (entry.Hash == hash && number < count && entry.Family == (byte)family && key.SequenceEqual(KeyOf(number)))
            {
                break;
            }

            number = entry.Before;
        }

        return number;
    }

    /// <summary>The newest entry of each key of a family among the first <paramref name="count"/>, in the order of the keys.</summary>
    public int[] Sorted(Family family, int count)
    {
        var numbers = new List<int>();
        var isInOrder = true;
        for (var number = 0; number < count; number++)
        {
            if (_entries[number].Family == (byte)family)
            {
                isInOrder = isInOrder && (numbers.Count == 0 || KeyOf(numbers[^1]).SequenceCompareTo(KeyOf(number)) < 0);
                numbers.Add(number);
            }
        }

        return isInOrder ? [.. numbers] : NewestInOrder(numbers);
    }

    public ReadOnlySpan<byte> KeyOf(int number) => _bytes.AsSpan(_entries[number].Start, _entries[number].KeyLength);

    public ReadOnlySpan<byte> ValueOf(int number) => _bytes.AsSpan(_entries[number].Start + _entries[number].KeyLength, _entries[number].ValueLength);

    public bool IsDeletion(int number) => _entries[number].IsDeletion;

    /// <summary>Empties the table. Call it only when no reader remains.</summary>
    public void Clear()
    {
        Array.Fill(_buckets, None);
        (Count, Bytes, AddedKeys) = (0, 0, 0);
    }

    /// <summary>
    /// Keys are scattered in memory, so comparing two of them mostly stalls on cache misses. They are therefore sorted as integers, by the eight bytes after
    /// their common prefix. Whole keys are compared only when those integers are equal.
    /// </summary>
    private int[] NewestInOrder(List<int> entries)
    {
        var numbers = CollectionsMarshal.AsSpan(entries);
        var prefix = KeyOf(numbers[0]);
        foreach (var number in numbers)
        {
            prefix = prefix[..prefix.CommonPrefixLength(KeyOf(number))];
        }

        using var memory = MemoryPool<ulong>.Shared.Rent(numbers.Length);
        var heads = memory.Memory.Span[..numbers.Length];
        Span<byte> head = stackalloc byte[sizeof(ulong)];
        for (var i = 0; i < numbers.Length; i++)
        {
            var rest = KeyOf(numbers[i])[prefix.Length..];
            head.Clear();
            rest[..Math.Min(rest.Length, head.Length)].CopyTo(head);
            heads[i] = BinaryPrimitives.ReadUInt64BigEndian(head);
        }

        heads.Sort(numbers);
        Comparison<int> newestFirst = (x, y) => KeyOf(x).SequenceCompareTo(KeyOf(y)) is var order and not 0 ? order : y - x;
        var kept = 0;
        for (var start = 0; start < numbers.Length;)
        {
            var alike = heads[start..].IndexOfAnyExcept(heads[start]) is >= 0 and var count ? count : numbers.Length - start;
            numbers.Slice(start, alike).Sort(newestFirst);
            numbers[kept++] = numbers[start];
            foreach (var number in numbers.Slice(start + 1, alike - 1))
            {
                if (!KeyOf(number).SequenceEqual(KeyOf(numbers[kept - 1])))
                {
                    numbers[kept++] = number;
                }
            }

            start += alike;
        }

        return numbers[..kept].ToArray();
    }

    private ref int BucketOf(Family family, int hash) => ref _buckets[(hash + (int)family) & (_buckets.Length - 1)];

    /// <param name="Start">The offset of the key; the value follows it.</param>
    /// <param name="KeyLength">Bytes of the key.</param>
    /// <param name="ValueLength">Bytes of the value.</param>
    /// <param name="Hash">The hash of the key.</param>
    /// <param name="Before">The entry before it in its bucket, or <see cref="None"/>.</param>
    /// <param name="Family">The family of the key.</param>
    /// <param name="IsDeletion">Whether the entry deletes the key.</param>
    private readonly record struct Entry(int Start, int KeyLength, int ValueLength, int Hash, int Before, byte Family, bool IsDeletion);
}
