using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Streams.Registry;

/// <summary>The parts of the registry's txns.</summary>
internal static class Operations
{
    public static KeyRange Only(string key) => new(ByteString.CopyFromUtf8(key), ByteString.Empty);

    public static Compare IsMissing(KeyRange keys) =>
        new() { Key = keys.Start, RangeEnd = keys.End, Target = Compare.Types.CompareTarget.Create, CreateRevision = 0 };

    /// <summary>Holds if each existing key was last written before the revision.</summary>
    public static Compare IsOlderThan(KeyRange keys, long revision) => new()
    {
        Key = keys.Start,
        RangeEnd = keys.End,
        Target = Compare.Types.CompareTarget.Mod,
        Result = Compare.Types.CompareResult.Less,
        ModRevision = revision,
    };

    public static RequestOp Get(KeyRange keys) => new() { RequestRange = new RangeRequest { Key = keys.Start, RangeEnd = keys.End } };

    public static RequestOp Put(KeyRange key, byte[] value) =>
        new() { RequestPut = new PutRequest { Key = key.Start, Value = UnsafeByteOperations.UnsafeWrap(value) } };

    public static RequestOp Delete(KeyRange key) => new() { RequestDeleteRange = new DeleteRangeRequest { Key = key.Start } };

    public static Task<TxnResponse> Execute(this IStreamStore store, RequestOp operation, CancellationToken cancellationToken = default) =>
        store.Txn(new TxnRequest { Success = { operation } }, cancellationToken);
}
