using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Records;

/// <summary>How a range map is stored: version, count, then id and first key of each range.</summary>
internal static class RangeMapCodec
{
    public static void Write(ByteWriter target, RangeMap map)
    {
        target.Varint(map.Version);
        target.Varint(map.Count);
        for (var i = 0; i < map.Count; i++)
        {
            target.Varint(map.IdAt(i).Value);
            target.LengthAndBytes(map.StartAt(i).Span);
        }
    }

    /// <summary>Writes the map as a store holds it: followed by the positions of its automatic boundaries, of which format 5 has none.</summary>
    public static void WriteStored(ByteWriter target, RangeMap map)
    {
        Write(target, map);
        foreach (var position in Enumerable.Range(0, map.Count).Where(map.IsAutomaticAt))
        {
            target.Varint(position);
        }
    }

    public static RangeMap ReadStored(ReadOnlySpan<byte> stored)
    {
        var reader = new ByteReader(stored);
        var (version, ranges) = ReadRanges(ref reader);
        var automatic = new List<int>();
        while (!reader.IsAtEnd)
        {
            automatic.Add(reader.Varint() is > 0 and var position && position < ranges.Count
                ? (int)position
                : throw new InvalidDataException("the range map marks a boundary that it does not have"));
        }

        return new RangeMap(version, ranges, automatic);
    }

    public static RangeMap Read(ref ByteReader reader)
    {
        var (version, ranges) = ReadRanges(ref reader);
        return new RangeMap(version, ranges);
    }

    private static (long Version, List<(RangeId, ByteString)> Ranges) ReadRanges(ref ByteReader reader)
    {
        var version = reader.Varint();
        var count = reader.Varint();
        var ranges = new List<(RangeId, ByteString)>();
        for (var i = 0; i < count; i++)
        {
            ranges.Add((new RangeId(reader.Varint()), ByteString.CopyFrom(reader.LengthAndBytes())));
        }

        return (version, ranges);
    }
}
