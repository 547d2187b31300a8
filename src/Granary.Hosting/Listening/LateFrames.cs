using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace Granary.Hosting.Listening;

/// <summary>Neutralizes the HTTP/2 frames that a client sends on a stream after either side has reset that stream.</summary>
/// <remarks>
/// Java's gRPC library sends DATA after RST_STREAM if a call is canceled early, and on a slow link DATA arrives long after a deadline.
/// Kestrel then closes the connection with all its watches, whereas etcd ignores the frame. This class gives such a frame an unknown type,
/// in place, so that Kestrel ignores it too. The client has counted its bytes against the connection's window, so a WINDOW_UPDATE returns
/// them.
/// </remarks>
internal sealed class LateFrames
{
    private const int PrefaceBytes = 24;
    private const int HeaderBytes = 9;
    private const int FlagsOffset = 4;
    private const byte AckFlag = 1;
    private const int PingBytes = 8;
    private const int RememberedResets = 1024;

    // An eighth of the connection's window.
    private const int UrgentCredit = 512 << 10;

    // The streams that were reset, and whether by the client. Kestrel needs the client's first reset to release the stream.
    private readonly Dictionary<int, bool> _reset = [];
    private readonly Queue<int> _resetInOrder = new();

    // The PINGs that Kestrel has yet to acknowledge, in order, and whether this class has inserted each.
    private readonly Queue<bool> _pings = new();
    private readonly Lock _gate = new();
    private readonly byte[] _sentHeader = new byte[HeaderBytes];

    // The offset of the next frame that has not been inspected, from the first byte that Kestrel has not consumed.
    private long _next = PrefaceBytes;
    private int _credit;

    // The output's position: within this header, or so many bytes before the next one.
    private int _sentHeaderBytes;
    private int _unsentPayloadBytes;

    private enum FrameType : byte
    {
        Data = 0,
        Reset = 3,
        Ping = 6,
        WindowUpdate = 8,
        Unknown = 0xef,
    }

    /// <summary>Inspects the new headers, and returns how many bytes Kestrel may see: all but an incomplete header.</summary>
    public long Inspect(in ReadOnlySequence<byte> unconsumed)
    {
        using var locked = _gate.EnterScope();
        Span<byte> header = stackalloc byte[HeaderBytes];
        var reader = new SequenceReader<byte>(unconsumed);
        while (_next + HeaderBytes <= reader.Length)
        {
            reader.Advance(_next - reader.Consumed);
            reader.TryCopyTo(header);
            var (length, type, stream) = ReadHeader(header);
            _next += HeaderBytes + length;
            if (_reset.TryGetValue(stream, out var isByClient)
                && (type == FrameType.Data || (isByClient && type is FrameType.WindowUpdate or FrameType.Reset)))
            {
                Neutralize(reader.UnreadSequence, type, length);
            }
            else if (type == FrameType.Reset)
            {
                Remember(stream, isByClient: true);
            }
            else if (type == FrameType.Ping && !IsPingAck(header))
            {
                _pings.Enqueue(false);
            }
        }

        return Math.Min(_next, reader.Length);
    }

    public void OnConsumed(long bytes) => _next -= bytes;

    /// <summary>Finds the server's resets and PING acknowledgements in the next bytes of its output.</summary>
    public void OnWritten(Span<byte> output)
    {
        while (output.Length > _unsentPayloadBytes)
        {
            output = output[_unsentPayloadBytes..];
            var part = output[..Math.Min(output.Length, HeaderBytes - _sentHeaderBytes)];
            part.CopyTo(_sentHeader.AsSpan(_sentHeaderBytes));

            // .NET's client closes the connection after an acknowledgement that it has not asked for. Without the flag, it is a valid PING.
            var flags = FlagsOffset - _sentHeaderBytes;
            if (flags >= 0 && flags < part.Length && IsPingAck(_sentHeader) && AcknowledgesInsertedPing())
            {
                part[flags] = 0;
            }

            output = output[part.Length..];
            _sentHeaderBytes = (_sentHeaderBytes + part.Length) % HeaderBytes;
            var (length, type, stream) = _sentHeaderBytes == 0 ? ReadHeader(_sentHeader) : default;
            _unsentPayloadBytes = length;
            if (type == FrameType.Reset)
            {
                Remember(stream, isByClient: false);
            }
        }

        _unsentPayloadBytes -= output.Length;
    }

    /// <summary>Returns the bytes of the neutralized DATA frames to the client. The output must be between two frames.</summary>
    public void WriteCredit(IBufferWriter<byte> output)
    {
        if (Volatile.Read(ref _credit) > 0)
        {
            var frame = output.GetSpan(HeaderBytes + sizeof(int));
            WriteHeader(frame, FrameType.WindowUpdate, sizeof(int));
            BinaryPrimitives.WriteInt32BigEndian(frame[HeaderBytes..], Interlocked.Exchange(ref _credit, 0));
            output.Advance(HeaderBytes + sizeof(int));
        }
    }

    private static (int Length, FrameType Type, int Stream) ReadHeader(ReadOnlySpan<byte> header) => (
        (int)(BinaryPrimitives.ReadUInt32BigEndian(header) >> 8),
        (FrameType)header[3],
        BinaryPrimitives.ReadInt32BigEndian(header[5..]) & int.MaxValue);

    private static bool IsPingAck(ReadOnlySpan<byte> header) =>
        ReadHeader(header).Type == FrameType.Ping && (header[FlagsOffset] & AckFlag) != 0;

    // For the connection itself, and without flags.
    private static void WriteHeader(Span<byte> target, FrameType type, int length)
    {
        target[..HeaderBytes].Clear();
        BinaryPrimitives.WriteInt32BigEndian(target, (length << 8) | (int)type);
    }

    private static void OverwriteHeader(in ReadOnlySequence<byte> frame, FrameType type, int length)
    {
        Span<byte> rest = stackalloc byte[HeaderBytes];
        WriteHeader(rest, type, length);
        foreach (var segment in frame.Slice(0, HeaderBytes))
        {
            rest[..segment.Length].CopyTo(MemoryMarshal.AsMemory(segment).Span);
            rest = rest[segment.Length..];
        }
    }

    private void Neutralize(ReadOnlySequence<byte> frame, FrameType type, int length)
    {
        // The credit leaves with Kestrel's next frame. If there is none for long, the start of this one becomes a PING, to provoke one.
        const int Taken = HeaderBytes + PingBytes;
        var isUrgent = type == FrameType.Data && Interlocked.Add(ref _credit, length) > UrgentCredit;
        if (isUrgent && length >= Taken && frame.Length >= Taken + HeaderBytes)
        {
            OverwriteHeader(frame, FrameType.Ping, PingBytes);
            _pings.Enqueue(true);
            frame = frame.Slice(Taken);
            length -= Taken;
        }

        OverwriteHeader(frame, FrameType.Unknown, length);
    }

    // Call it once for each acknowledgement.
    private bool AcknowledgesInsertedPing()
    {
        using var locked = _gate.EnterScope();
        return _pings.TryDequeue(out var isInserted) && isInserted;
    }

    private void Remember(int stream, bool isByClient)
    {
        using var locked = _gate.EnterScope();
        if (!_reset.TryAdd(stream, isByClient))
        {
            _reset[stream] |= isByClient;
            return;
        }

        _resetInOrder.Enqueue(stream);
        if (_resetInOrder.Count > RememberedResets)
        {
            _reset.Remove(_resetInOrder.Dequeue());
        }
    }
}
