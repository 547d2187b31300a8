using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Google.Protobuf;

namespace Granary.Protos;

/// <summary>The conditional writes of <see cref="TxnRequest.Writes"/>, which take effect at one revision.</summary>
/// <remarks>
/// Invariant: a batch has the effect and the errors of the txn that <see cref="ToTxn"/> returns. A rule that is not on the path of every
/// write therefore looks only at that txn. The response has one byte for each write, which is 1 if its conditions held.
/// </remarks>
internal sealed class WriteBatch
{
    private readonly List<Compare> _conditions = [];
    private readonly List<IMessage> _operations = [];
    private readonly List<(Range Conditions, Range Operations)> _writes = [];

    // The first key of the write that is being read, which it usually names again.
    private ByteString? _firstKey;

    /// <summary>A batch that is malformed has no writes.</summary>
    public WriteBatch(ByteString encoded)
    {
        Encoded = encoded;
        var rest = encoded.Memory;
        while (!rest.IsEmpty)
        {
            if (!TryReadWrite(ref rest))
            {
                (_conditions, _operations, _writes) = ([], [], []);
                return;
            }
        }
    }

    public ByteString Encoded { get; }

    /// <summary>The number of writes.</summary>
    public int Count => _writes.Count;

    /// <summary>The conditions of all writes.</summary>
    public ReadOnlySpan<Compare> Conditions => CollectionsMarshal.AsSpan(_conditions);

    /// <summary>The puts and deletions of all writes.</summary>
    public ReadOnlySpan<IMessage> Operations => CollectionsMarshal.AsSpan(_operations);

    /// <summary>Returns a txn that has independent txns as its operations, and has a response for each.</summary>
    public static TxnRequest Nest(IReadOnlyList<TxnRequest> parts)
    {
        var txn = new TxnRequest();
        foreach (var part in parts)
        {
            txn.Success.Add(part is { Compare: [], Success: [var only], Failure: [] } ? only : new RequestOp { RequestTxn = part });
        }

        // etcd's quota overlooks nested puts, but not one in the branch that never runs.
        if (parts.SelectMany(static part => part.Success).FirstOrDefault(static one => one.RequestPut is not null) is { } first)
        {
            txn.Failure.Add(new RequestOp { RequestPut = new PutRequest { Key = first.RequestPut.Key } });
        }

        return txn;
    }

    public ReadOnlySpan<Compare> ConditionsOf(int write) => Conditions[_writes[write].Conditions];

    public ReadOnlySpan<IMessage> OperationsOf(int write) => Operations[_writes[write].Operations];

    /// <summary>Returns the same writes in etcd's terms.</summary>
    public TxnRequest ToTxn() => Count == 1 ? TxnOf(0) : Nest([.. Enumerable.Range(0, Count).Select(TxnOf)]);

    private static Compare ConditionOf(in EntryHead head, ByteString key, ByteString end, ByteString value)
    {
        var target = (Compare.Types.CompareTarget)head.Kind;
        var condition = new Compare { Target = target, Result = (Compare.Types.CompareResult)head.Result, Key = key, RangeEnd = end };
        switch (target)
        {
            case Compare.Types.CompareTarget.Version:
                condition.Version = head.Number;
                break;
            case Compare.Types.CompareTarget.Create:
                condition.CreateRevision = head.Number;
                break;
            case Compare.Types.CompareTarget.Mod:
                condition.ModRevision = head.Number;
                break;
            case Compare.Types.CompareTarget.Value:
                condition.Value = value;
                break;
            default:
                condition.Lease = head.Number;
                break;
        }

        return condition;
    }

    private TxnRequest TxnOf(int write)
    {
        var txn = new TxnRequest { Compare = { ConditionsOf(write).ToArray() } };
        foreach (var operation in OperationsOf(write))
        {
            txn.Success.Add(operation is PutRequest put
                ? new RequestOp { RequestPut = put }
                : new RequestOp { RequestDeleteRange = (DeleteRangeRequest)operation });
        }

        return txn;
    }

    private bool TryReadWrite(ref ReadOnlyMemory<byte> rest)
    {
        if (rest.Length < BatchFormat.WriteHeadBytes)
        {
            return false;
        }

        int conditions = BinaryPrimitives.ReadUInt16LittleEndian(rest.Span);
        int operations = BinaryPrimitives.ReadUInt16LittleEndian(rest.Span[2..]);
        _writes.Add((_conditions.Count..(_conditions.Count + conditions), _operations.Count..(_operations.Count + operations)));
        _firstKey = null;
        rest = rest[BatchFormat.WriteHeadBytes..];
        for (var i = 0; i < conditions + operations; i++)
        {
            if (!TryReadEntry(ref rest, isCondition: i < conditions))
            {
                return false;
            }
        }

        return true;
    }

    private bool TryReadEntry(ref ReadOnlyMemory<byte> rest, bool isCondition)
    {
        if (rest.Length < BatchFormat.EntryHeadBytes)
        {
            return false;
        }

        var head = EntryHead.Read(rest.Span);
        rest = rest[BatchFormat.EntryHeadBytes..];
        var isKnown = isCondition
            ? head.Kind <= (byte)Compare.Types.CompareTarget.Lease
            : head.Kind is BatchFormat.Put or BatchFormat.Delete;
        if (!isKnown || (long)head.KeyBytes + head.EndBytes + head.ValueBytes > rest.Length)
        {
            return false;
        }

        var key = Take(ref rest, head.KeyBytes);
        _firstKey ??= key;
        var end = Take(ref rest, head.EndBytes);
        var value = Take(ref rest, head.ValueBytes);
        if (isCondition)
        {
            _conditions.Add(ConditionOf(head, key, end, value));
        }
        else if (head.Kind == BatchFormat.Put)
        {
            _operations.Add(new PutRequest { Key = key, Value = value, Lease = head.Number });
        }
        else
        {
            _operations.Add(new DeleteRangeRequest { Key = key, RangeEnd = end });
        }

        return true;
    }

    // A watcher retains its keys and values, and counts only their bytes. A small one must not keep the whole buffer alive.
    private ByteString Take(ref ReadOnlyMemory<byte> rest, uint length)
    {
        if (length == 0)
        {
            return ByteString.Empty;
        }

        var taken = rest[..(int)length];
        rest = rest[(int)length..];
        if (_firstKey?.Length == length && _firstKey.Span.SequenceEqual(taken.Span))
        {
            return _firstKey;
        }

        return UnsafeByteOperations.UnsafeWrap(length > Encoded.Length / 2 ? taken : taken.ToArray());
    }
}
