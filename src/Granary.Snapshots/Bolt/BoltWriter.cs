using System.Buffers;
using System.Runtime.InteropServices;

namespace Granary.Snapshots.Bolt;

/// <summary>
/// Writes a bbolt database sequentially, with only a few pages in memory. The first pages refer to the last ones, so the same records are
/// added twice: first to a writer without an output, which computes the <see cref="BoltLayout"/>, then to one that is given that layout.
/// A bucket's records must be added in key order. As in etcd, the freelist is not stored.
/// </summary>
public sealed class BoltWriter
{
    public const int PageBytes = 4096;

    // Buckets up to this size are stored inline in their parent's page.
    private const int MaxInlineBytes = PageBytes / 4;

    // The meta page with the higher transaction ID is current; the other is the fallback if it is damaged.
    private const ulong Transaction = 2;

    private readonly IBufferWriter<byte>? _output;
    private readonly BoltLayout _layout;

    // The finished buckets by name, with their values in the root bucket.
    private readonly SortedDictionary<byte[], byte[]> _buckets = new(
        Comparer<byte[]>.Create(static (x, y) => x.AsSpan().SequenceCompareTo(y)));

    // The unfinished page of each level of the bucket that is being written, leaves first.
    private readonly List<Node> _levels = [new Node()];
    private int _height;
    private byte[]? _name;
    private uint _elementFlags;
    private long _nextPage = 2;

    private BoltWriter(IBufferWriter<byte>? output, BoltLayout layout)
    {
        _output = output;
        _layout = layout;
    }

    /// <summary>Creates a writer that only computes the layout. The spans that it returns must not be written to.</summary>
    public static BoltWriter ToPlan() => new(null, default);

    /// <summary>Creates a writer to <paramref name="output"/>, and writes the meta pages immediately.</summary>
    public static BoltWriter To(IBufferWriter<byte> output, BoltLayout layout)
    {
        var writer = new BoltWriter(output, layout);
        for (var i = 0UL; i < 2; i++)
        {
            var page = output.GetSpan(PageBytes)[..PageBytes];
            page.Clear();
            new BoltPage(i, BoltPage.Meta, 0, 0).Write(page);
            new BoltMeta(
                PageBytes, new BoltBucketHeader((ulong)layout.Root, 0), BoltMeta.NoFreelist, (ulong)layout.PageCount, Transaction - i)
                .Write(page[BoltPage.HeaderBytes..]);
            output.Advance(PageBytes);
        }

        return writer;
    }

    public void BeginBucket(ReadOnlySpan<byte> name)
    {
        _name = name.ToArray();
        _height = 1;
        _elementFlags = 0;
    }

    /// <summary>
    /// Appends a record to the current bucket. Returns a span for the key followed by the value, which the caller must fill immediately.
    /// The span is empty when planning.
    /// </summary>
    public Span<byte> Add(int keyBytes, int valueBytes) => Add(0, keyBytes, valueBytes, 0, mayStartPage: true);

    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var space = Add(key.Length, value.Length);
        if (!space.IsEmpty)
        {
            key.CopyTo(space);
            value.CopyTo(space[key.Length..]);
        }
    }

    public void EndBucket()
    {
        var leaf = _levels[0];
        byte[] value;
        if (_height == 1 && leaf.Bytes <= MaxInlineBytes)
        {
            value = new byte[BoltBucketHeader.Bytes + leaf.Bytes];
            new BoltBucketHeader(0, 0).Write(value);
            Write(leaf, isLeaf: true, 0, value.AsSpan(BoltBucketHeader.Bytes));
            leaf.Clear();
        }
        else
        {
            value = new byte[BoltBucketHeader.Bytes];
            new BoltBucketHeader((ulong)FinishTree(), 0).Write(value);
        }

        _buckets.Add(_name!, value);
        _name = null;
    }

    /// <summary>Writes the root bucket, which ends the database.</summary>
    /// <exception cref="InvalidOperationException">The records do not match the planned layout.</exception>
    public BoltLayout Complete()
    {
        _height = 1;
        _elementFlags = BoltPage.BucketElement;
        foreach (var (name, value) in _buckets)
        {
            Add(name, value);
        }

        var layout = new BoltLayout(FinishTree(), _nextPage);
        return _output is null || layout == _layout
            ? layout
            : throw new InvalidOperationException($"The database was planned with the layout {_layout} but written with {layout}.");
    }

    private Span<byte> Add(int level, int keyBytes, int valueBytes, long page, bool mayStartPage)
    {
        var node = _levels[level];

        // bbolt panics when it rebalances the only child of a branch.
        if (mayStartPage && node.Count >= (level == 0 ? 1 : 2) && node.IsFullFor(keyBytes + valueBytes))
        {
            Flush(level, isLast: false);
        }

        return node.Add(keyBytes, valueBytes, page, withBytes: _output is not null);
    }

    /// <summary>Writes the unfinished page of a level, and adds a branch element for it to the level above.</summary>
    private void Flush(int level, bool isLast)
    {
        var node = _levels[level];
        var keyBytes = node.FirstKeyBytes;
        var number = WritePage(level);
        if (level + 1 == _height)
        {
            _height++;
            if (_levels.Count < _height)
            {
                _levels.Add(new Node());
            }
        }

        // The last page of a level would be the only child of a new branch.
        var space = Add(level + 1, keyBytes, 0, number, mayStartPage: !isLast);
        if (!space.IsEmpty)
        {
            node.Data[..keyBytes].CopyTo(space);
        }

        node.Clear();
    }

    /// <summary>Writes the unfinished pages of all levels; returns the number of the last one, the root.</summary>
    private long FinishTree()
    {
        for (var level = 0; level + 1 < _height; level++)
        {
            Flush(level, isLast: true);
        }

        var root = WritePage(_height - 1);
        _levels[_height - 1].Clear();
        return root;
    }

    private long WritePage(int level)
    {
        var node = _levels[level];
        var number = _nextPage;
        _nextPage += node.Pages;
        if (_output is not null)
        {
            var bytes = node.Pages * PageBytes;
            Write(node, level == 0, number, _output.GetSpan(bytes)[..bytes]);
            _output.Advance(bytes);
        }

        return number;
    }

    private void Write(Node node, bool isLeaf, long number, Span<byte> target)
    {
        var overflow = Math.Max(0, (target.Length / PageBytes) - 1);
        new BoltPage((ulong)number, isLeaf ? BoltPage.Leaf : BoltPage.Branch, (ushort)node.Count, (uint)overflow).Write(target);
        var element = BoltPage.HeaderBytes;
        var data = element + (node.Count * BoltPage.ElementBytes);
        foreach (var (keyBytes, valueBytes, page) in node.Elements)
        {
            if (isLeaf)
            {
                BoltPage.WriteLeafElement(target[element..], _elementFlags, data - element, keyBytes, valueBytes);
            }
            else
            {
                BoltPage.WriteBranchElement(target[element..], data - element, keyBytes, (ulong)page);
            }

            element += BoltPage.ElementBytes;
            data += keyBytes + valueBytes;
        }

        node.Data[..node.DataBytes].CopyTo(target[element..]);
        target[(element + node.DataBytes)..].Clear();
    }

    /// <summary>A page that is being filled, with its overflow pages.</summary>
    private sealed class Node
    {
        private readonly List<(int KeyBytes, int ValueBytes, long Page)> _elements = [];
        private byte[] _data = new byte[PageBytes];

        public int Count => _elements.Count;

        public int DataBytes { get; private set; }

        public int Bytes => BoltPage.HeaderBytes + (Count * BoltPage.ElementBytes) + DataBytes;

        public int Pages => (Bytes + PageBytes - 1) / PageBytes;

        public int FirstKeyBytes => _elements[0].KeyBytes;

        public ReadOnlySpan<(int KeyBytes, int ValueBytes, long Page)> Elements => CollectionsMarshal.AsSpan(_elements);

        public Span<byte> Data => _data;

        /// <summary>
        /// Whether a record belongs in the next node. A node grows instead while more than an eighth of it is padding, which ends at
        /// eight pages. Otherwise records of just over half a page, or just over one, would take twice their size.
        /// </summary>
        public bool IsFullFor(int recordBytes)
        {
            var capacity = Pages * PageBytes;
            var padding = capacity - Bytes;
            return padding < BoltPage.ElementBytes + recordBytes && padding <= capacity / 8;
        }

        public Span<byte> Add(int keyBytes, int valueBytes, long page, bool withBytes)
        {
            var start = DataBytes;
            _elements.Add((keyBytes, valueBytes, page));
            DataBytes += keyBytes + valueBytes;
            if (!withBytes)
            {
                return default;
            }

            if (_data.Length < DataBytes)
            {
                Array.Resize(ref _data, Pages * PageBytes);
            }

            return _data.AsSpan(start, DataBytes - start);
        }

        public void Clear()
        {
            _elements.Clear();
            DataBytes = 0;
            if (_data.Length > 1 << 20)
            {
                _data = new byte[PageBytes];
            }
        }
    }
}
