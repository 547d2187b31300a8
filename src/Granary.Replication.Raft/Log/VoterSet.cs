using System.Collections.Immutable;
using Granary.Storage.Binary;

namespace Granary.Replication.Raft.Log;

/// <summary>The IDs of the members that vote and count toward a quorum.</summary>
public sealed class VoterSet(IEnumerable<ulong> ids)
{
    public ImmutableSortedSet<ulong> Ids { get; } = [.. ids];

    /// <exception cref="InvalidDataException">The bytes are not a voter set.</exception>
    public static VoterSet Decode(ReadOnlySpan<byte> bytes)
    {
        var ids = new List<ulong>();
        for (var reader = new ByteReader(bytes); !reader.IsAtEnd;)
        {
            ids.Add((ulong)reader.Int64BigEndian());
        }

        return new VoterSet(ids);
    }

    public byte[] Encode()
    {
        var writer = new ByteWriter();
        foreach (var id in Ids)
        {
            writer.Int64BigEndian((long)id);
        }

        return writer.Written.ToArray();
    }

    public override string ToString() => string.Join(", ", Ids.Select(static id => $"{id:x}"));
}
