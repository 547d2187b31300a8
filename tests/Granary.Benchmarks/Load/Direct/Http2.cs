using System.Buffers.Binary;

namespace Granary.Benchmarks.Load.Direct;

/// <summary>The parts of RFC 9113 framing that a client needs.</summary>
internal static class Http2
{
    public const int FrameHeaderBytes = 9;

    /// <summary>The largest payload that every peer must accept.</summary>
    public const int MaxPayloadBytes = 16_384;

    /// <summary>The default window of a connection and of each stream.</summary>
    public const int InitialWindowBytes = 65_535;

    public const int LargestWindowBytes = int.MaxValue;

    public const byte Data = 0;
    public const byte Headers = 1;
    public const byte Reset = 3;
    public const byte Settings = 4;
    public const byte Ping = 6;
    public const byte WindowUpdate = 8;

    /// <summary>END_STREAM on DATA and HEADERS frames. The same bit is ACK on SETTINGS and PING frames.</summary>
    public const byte EndOfStream = 1;
    public const byte Acknowledgement = 1;
    public const byte EndOfHeaders = 4;

    public const int InitialWindowSetting = 4;

    public static ReadOnlySpan<byte> Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;

    public static void WriteFrameHeader(Span<byte> frame, int payloadBytes, byte type, byte flags, int stream)
    {
        BinaryPrimitives.WriteInt32BigEndian(frame, payloadBytes << 8);
        frame[3] = type;
        frame[4] = flags;
        BinaryPrimitives.WriteInt32BigEndian(frame[5..], stream);
    }

    /// <summary>Writes a literal header without indexing (RFC 7541, 6.2.2), so the server's table is unchanged.</summary>
    public static void WriteHeader(List<byte> block, string name, string value)
    {
        block.Add(0);
        WriteText(block, name);
        WriteText(block, value);
    }

    private static void WriteText(List<byte> block, string text)
    {
        // The length has a 7-bit prefix, and the rest follows in bytes of 7 bits each.
        const int Most = 127;
        block.Add((byte)Math.Min(text.Length, Most));
        if (text.Length >= Most)
        {
            var rest = text.Length - Most;
            for (; rest > Most; rest >>= 7)
            {
                block.Add((byte)(rest | 128));
            }

            block.Add((byte)rest);
        }

        block.AddRange(System.Text.Encoding.ASCII.GetBytes(text));
    }
}
