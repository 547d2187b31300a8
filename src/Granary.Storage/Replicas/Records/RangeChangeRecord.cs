using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Records;

/// <summary>Splits a range or merges two.</summary>
public sealed record RangeChangeRecord(RangeChange Change) : LogRecord
{
    public override int MinClusterVersion => 2;

    public override void Encode(ByteWriter target)
    {
        target.Byte((byte)Kind.Ranges);
        target.LengthAndBytes(Change.Key.Span);
        target.Byte(Change.IsSplit ? (byte)1 : (byte)0);
        target.Byte(Change.IsAutomatic ? (byte)1 : (byte)0);
    }

    internal static RangeChangeRecord Decode(ref ByteReader reader) =>
        new(new RangeChange(ByteString.CopyFrom(reader.LengthAndBytes()), reader.Byte() != 0, reader.Byte() != 0));
}
