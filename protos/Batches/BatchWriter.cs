using System.Buffers;
using System.Buffers.Binary;
using Google.Protobuf;

namespace Granary.Protos;

/// <summary>Encodes conditional writes in the <see cref="BatchFormat"/>.</summary>
/// <param name="capacity">The size of all writes, which <see cref="SizeOf(Compare)"/> and its overload give for their entries.</param>
internal sealed class BatchWriter(int capacity)
{
    private readonly ArrayBufferWriter<byte> _buffer = new(capacity);

    public static int SizeOf(Compare condition) =>
        BatchFormat.EntryHeadBytes + condition.Key.Length + condition.RangeEnd.Length + condition.Value.Length;

    public static int SizeOf(RequestOp operation) => BatchFormat.EntryHeadBytes + operation switch
    {
        { RequestPut: { PrevKv: false, IgnoreValue: false, IgnoreLease: false } put } => put.Key.Length + put.Value.Length,
        { RequestDeleteRange: { PrevKv: false } deletion } => deletion.Key.Length + deletion.RangeEnd.Length,
        _ => throw new ArgumentException("A batch takes only puts and deletions that return and retain nothing.", nameof(operation)),
    };

    /// <summary>Starts a write. Its conditions must follow, and then its operations.</summary>
    public void Begin(int conditions, int operations)
    {
        var head = _buffer.GetSpan(BatchFormat.WriteHeadBytes);
        BinaryPrimitives.WriteUInt16LittleEndian(head, checked((ushort)conditions));
        BinaryPrimitives.WriteUInt16LittleEndian(head[2..], checked((ushort)operations));
        _buffer.Advance(BatchFormat.WriteHeadBytes);
    }

    public void Add(Compare condition)
    {
        var number = condition.Target switch
        {
            Compare.Types.CompareTarget.Version => condition.Version,
            Compare.Types.CompareTarget.Create => condition.CreateRevision,
            Compare.Types.CompareTarget.Mod => condition.ModRevision,
            _ => condition.Lease,
        };
        Add((byte)condition.Target, (byte)condition.Result, number, condition.Key.Span, condition.RangeEnd.Span, condition.Value.Span);
    }

    public void Add(RequestOp operation)
    {
        if (operation.RequestPut is { } put)
        {
            Add(BatchFormat.Put, result: 0, put.Lease, put.Key.Span, end: [], put.Value.Span);
            return;
        }

        var deletion = operation.RequestDeleteRange;
        Add(BatchFormat.Delete, result: 0, number: 0, deletion.Key.Span, deletion.RangeEnd.Span, value: []);
    }

    /// <summary>Returns the request, which owns the buffer from now on.</summary>
    public TxnRequest ToRequest() => new() { Writes = UnsafeByteOperations.UnsafeWrap(_buffer.WrittenMemory) };

    private void Add(byte kind, byte result, long number, ReadOnlySpan<byte> key, ReadOnlySpan<byte> end, ReadOnlySpan<byte> value)
    {
        var size = BatchFormat.EntryHeadBytes + key.Length + end.Length + value.Length;
        var target = _buffer.GetSpan(size)[..size];
        new EntryHead(kind, result, (uint)key.Length, (uint)end.Length, (uint)value.Length, number).Write(target);
        key.CopyTo(target[BatchFormat.EntryHeadBytes..]);
        end.CopyTo(target[(BatchFormat.EntryHeadBytes + key.Length)..]);
        value.CopyTo(target[^value.Length..]);
        _buffer.Advance(size);
    }
}
