using System.Buffers.Binary;

namespace Granary.Log.Segments;

/// <summary>Reads one segment through a window, and finds the groups in it.</summary>
internal sealed class SegmentReader(ILogFile file, SegmentFile segment, uint seed)
{
    private const int WindowBytes = 1 << 20;

    private byte[] _window = [];
    private long _windowOffset;
    private int _windowLength;

    /// <summary>Reads the group that begins at <paramref name="offset"/>.</summary>
    /// <param name="offset">The group's offset in the segment.</param>
    /// <param name="firstIndex">The index that its first record must have.</param>
    /// <param name="header">The group's header.</param>
    /// <param name="body">Valid until the next call.</param>
    /// <returns>Whether such a group exists and is intact.</returns>
    public bool TryReadGroup(long offset, long firstIndex, out GroupHeader header, out ReadOnlySpan<byte> body)
    {
        header = default;
        body = default;
        var space = segment.Bytes - offset;
        if (space < GroupHeader.Bytes
            || !GroupHeader.TryRead(At(offset, GroupHeader.Bytes), seed, space, out header)
            || header.FirstIndex != firstIndex)
        {
            return false;
        }

        var group = At(offset, GroupHeader.Bytes + header.BodyBytes);
        if (!header.HasIntactBody(group, seed))
        {
            return false;
        }

        body = group.Slice(GroupHeader.Bytes, header.BodyBytes);
        return true;
    }

    /// <summary>
    /// Searches for the header of a group that was written after the invalid one, which should start at <paramref name="offset"/> with
    /// record <paramref name="index"/>. At a later offset, the same index is as conclusive as a higher one: that group follows a clean
    /// shutdown marker, which takes no index.
    /// </summary>
    /// <returns>Its offset; null when there is none in the rest of the segment.</returns>
    public long? FindLaterGroup(long index, long offset)
    {
        var invalidGroup = offset;

        // Every record has a minimum size, which bounds the possible indexes, so random bytes almost never pass as a header.
        var highestIndex = index + segment.Bytes / GroupHeader.RecordLengthBytes;
        while (segment.Bytes - offset >= GroupHeader.Bytes)
        {
            var bytes = At(offset, (int)Math.Min(WindowBytes, segment.Bytes - offset));
            var position = 0;
            for (; position + GroupHeader.Bytes <= bytes.Length; position += GroupHeader.Alignment)
            {
                if (GroupHeader.TryRead(bytes[position..], seed, segment.Bytes - offset - position, out var header)
                    && header.FirstIndex >= (offset + position == invalidGroup ? index + 1 : index)
                    && header.FirstIndex <= highestIndex)
                {
                    return offset + position;
                }
            }

            offset += position;
        }

        return null;
    }

    /// <summary>Returns the next record of a group's body, and advances the body past it.</summary>
    public static ReadOnlySpan<byte> TakeRecord(ref ReadOnlySpan<byte> body)
    {
        var length = BinaryPrimitives.ReadInt32LittleEndian(body);
        var record = body.Slice(GroupHeader.RecordLengthBytes, length);
        body = body[(GroupHeader.RecordLengthBytes + length)..];
        return record;
    }

    /// <exception cref="LogDamagedException">The bytes cannot be read.</exception>
    private ReadOnlySpan<byte> At(long offset, int count)
    {
        if (offset < _windowOffset || offset + count > _windowOffset + _windowLength)
        {
            var wanted = (int)Math.Max(count, Math.Min(WindowBytes, segment.Bytes - offset));
            if (_window.Length < wanted)
            {
                _window = new byte[wanted];
            }

            _windowLength = 0;
            try
            {
                file.Read(_window.AsSpan(0, wanted), offset);
            }
            catch (IOException e)
            {
                throw new LogDamagedException(segment.Path, offset, $"cannot read {wanted} bytes at this offset: {e.Message}", e);
            }

            _windowOffset = offset;
            _windowLength = wanted;
        }

        return _window.AsSpan((int)(offset - _windowOffset), count);
    }
}
