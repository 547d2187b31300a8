using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Records;

/// <summary>An encoded log record as a backup stores it.</summary>
/// <param name="unixMilliseconds">When a member applied it.</param>
/// <param name="revision">The revision after it.</param>
/// <param name="bytes">The record.</param>
public readonly ref struct TimedRecord(long unixMilliseconds, long revision, ReadOnlySpan<byte> bytes)
{
    public long UnixMilliseconds { get; } = unixMilliseconds;

    public long Revision { get; } = revision;

    public ReadOnlySpan<byte> Bytes { get; } = bytes;

    /// <exception cref="InvalidDataException">The bytes end too early.</exception>
    public static TimedRecord Read(scoped ref ByteReader reader) => new(reader.Varint(), reader.Varint(), reader.LengthAndBytes());

    public void Write(ByteWriter target)
    {
        target.Varint(UnixMilliseconds);
        target.Varint(Revision);
        target.LengthAndBytes(Bytes);
    }
}
