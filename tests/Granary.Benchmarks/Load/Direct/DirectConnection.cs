using System.Buffers;
using System.Buffers.Binary;
using System.Net.Security;
using System.Net.Sockets;

namespace Granary.Benchmarks.Load.Direct;

/// <summary>
/// An HTTP/2 connection for small unary calls that uses as little CPU as possible. A dedicated thread reads the responses, and sends the
/// clients' next requests in one write.
/// </summary>
internal sealed class DirectConnection : IDisposable
{
    // The number of bytes received before a window update is sent.
    private const int WindowUpdateBytes = 1 << 28;

    private readonly TcpClient _socket;
    private readonly Stream _stream;
    private readonly Lock _gate = new();
    private readonly ArrayBufferWriter<byte> _output = new(1 << 16);
    private readonly Dictionary<int, DirectCall> _calls = [];
    private readonly Queue<(int Stream, DirectCall Call)> _held = [];
    private readonly Thread _thread;
    private long _window = Http2.InitialWindowBytes;
    private int _streamWindow = Http2.InitialWindowBytes;
    private int _taken;
    private int _nextStream = 1;
    private bool _isClosed;

    public DirectConnection(Uri endpoint, SslClientAuthenticationOptions tls)
    {
        _socket = new TcpClient(endpoint.Host, endpoint.Port) { NoDelay = true };
        _stream = _socket.GetStream();
        if (endpoint.Scheme == Uri.UriSchemeHttps)
        {
            tls.TargetHost = endpoint.Host;
            tls.ApplicationProtocols = [SslApplicationProtocol.Http2];
            var secured = new SslStream(_stream);
            secured.AuthenticateAsClient(tls);
            _stream = secured;
        }

        Begin();
        _thread = new Thread(Read) { IsBackground = true, Name = "load" };
        _thread.Start();
    }

    /// <summary>Sends a request. On the connection's own thread, the send is deferred to that thread's next write.</summary>
    /// <param name="headers">An HTTP/2 header block.</param>
    /// <param name="call">The call, with its request.</param>
    public void Send(ReadOnlySpan<byte> headers, DirectCall call)
    {
        var isOwnThread = _gate.IsHeldByCurrentThread;
        lock (_gate)
        {
            if (_isClosed)
            {
                call.Fail();
                return;
            }

            var stream = _nextStream;
            _nextStream += 2;
            call.Window = _streamWindow;
            _calls.Add(stream, call);
            Write(Http2.Headers, Http2.EndOfHeaders, stream, headers);
            if (_held.Count > 0 || !TrySend(stream, call))
            {
                _held.Enqueue((stream, call));
            }

            if (!isOwnThread)
            {
                Flush();
            }
        }
    }

    public void Dispose()
    {
        _socket.Dispose();
        _thread.Join();
        _stream.Dispose();
    }

    private void Begin()
    {
        _output.Write(Http2.Preface);
        Span<byte> settings = stackalloc byte[6];
        BinaryPrimitives.WriteInt16BigEndian(settings, Http2.InitialWindowSetting);
        BinaryPrimitives.WriteInt32BigEndian(settings[2..], Http2.LargestWindowBytes);
        Write(Http2.Settings, 0, 0, settings);
        WidenWindow(Http2.LargestWindowBytes - Http2.InitialWindowBytes);
        Flush();
    }

    private void Read()
    {
        var buffer = new byte[1 << 18];
        var end = 0;
        try
        {
            for (var count = _stream.Read(buffer); count > 0; count = _stream.Read(buffer, end, buffer.Length - end))
            {
                end += count;
                lock (_gate)
                {
                    var taken = TakeFrames(buffer.AsSpan(0, end));
                    buffer.AsSpan(taken, end - taken).CopyTo(buffer);
                    end -= taken;
                    Flush();
                }
            }
        }
        catch (Exception exception) when (exception is IOException or ObjectDisposedException)
        {
            // Pending calls are completed below.
        }

        lock (_gate)
        {
            _isClosed = true;
            foreach (var call in _calls.Values.ToArray())
            {
                call.Fail();
            }
        }
    }

    private int TakeFrames(ReadOnlySpan<byte> received)
    {
        var taken = 0;
        while (received.Length - taken >= Http2.FrameHeaderBytes)
        {
            var frame = received[taken..];
            var length = BinaryPrimitives.ReadInt32BigEndian(frame) >>> 8;
            if (frame.Length < Http2.FrameHeaderBytes + length)
            {
                break;
            }

            Take(frame[3], frame[4], BinaryPrimitives.ReadInt32BigEndian(frame[5..]), frame.Slice(Http2.FrameHeaderBytes, length));
            taken += Http2.FrameHeaderBytes + length;
        }

        return taken;
    }

    private void Take(byte type, byte flags, int stream, ReadOnlySpan<byte> payload)
    {
        switch (type)
        {
            case Http2.Data:
                _calls.GetValueOrDefault(stream)?.Receive(payload);
                _taken += payload.Length;
                if (_taken >= WindowUpdateBytes)
                {
                    WidenWindow(_taken);
                    _taken = 0;
                }

                EndIf((flags & Http2.EndOfStream) != 0, stream);
                break;
            case Http2.Headers:
                EndIf((flags & Http2.EndOfStream) != 0, stream);
                break;
            case Http2.Reset:
                EndIf(true, stream);
                break;
            case Http2.Settings when (flags & Http2.Acknowledgement) == 0:
                TakeSettings(payload);
                Write(Http2.Settings, Http2.Acknowledgement, 0, default);
                break;
            case Http2.Ping when (flags & Http2.Acknowledgement) == 0:
                Write(Http2.Ping, Http2.Acknowledgement, 0, payload);
                break;
            case Http2.WindowUpdate:
                var bytes = BinaryPrimitives.ReadInt32BigEndian(payload);
                _window += stream == 0 ? bytes : 0;
                if (_calls.TryGetValue(stream, out var call))
                {
                    call.Window += bytes;
                }

                SendHeld();
                break;
        }
    }

    private void EndIf(bool isEnd, int stream)
    {
        if (isEnd && _calls.Remove(stream, out var call))
        {
            // The unsent rest of the request is no longer needed.
            call.Unsent = default;
            call.End();
        }
    }

    private void TakeSettings(ReadOnlySpan<byte> settings)
    {
        for (; settings.Length >= 6; settings = settings[6..])
        {
            if (BinaryPrimitives.ReadInt16BigEndian(settings) == Http2.InitialWindowSetting)
            {
                var window = BinaryPrimitives.ReadInt32BigEndian(settings[2..]);
                foreach (var call in _calls.Values)
                {
                    call.Window += window - _streamWindow;
                }

                _streamWindow = window;
            }
        }

        SendHeld();
    }

    private void SendHeld()
    {
        while (_held.TryPeek(out var next) && TrySend(next.Stream, next.Call))
        {
            _held.Dequeue();
        }
    }

    // Sends as much as the flow-control windows allow. Returns true if the whole request was sent.
    private bool TrySend(int stream, DirectCall call)
    {
        while (!call.Unsent.IsEmpty)
        {
            var count = (int)Math.Min(Math.Min(call.Unsent.Length, Http2.MaxPayloadBytes), Math.Min(_window, call.Window));
            if (count <= 0)
            {
                return false;
            }

            Write(Http2.Data, count == call.Unsent.Length ? Http2.EndOfStream : (byte)0, stream, call.Unsent.Span[..count]);
            call.Unsent = call.Unsent[count..];
            call.Window -= count;
            _window -= count;
        }

        return true;
    }

    private void WidenWindow(int bytes)
    {
        Span<byte> payload = stackalloc byte[4];
        BinaryPrimitives.WriteInt32BigEndian(payload, bytes);
        Write(Http2.WindowUpdate, 0, 0, payload);
    }

    private void Write(byte type, byte flags, int stream, ReadOnlySpan<byte> payload)
    {
        var frame = _output.GetSpan(Http2.FrameHeaderBytes + payload.Length);
        Http2.WriteFrameHeader(frame, payload.Length, type, flags, stream);
        payload.CopyTo(frame[Http2.FrameHeaderBytes..]);
        _output.Advance(Http2.FrameHeaderBytes + payload.Length);
    }

    private void Flush()
    {
        if (_output.WrittenCount > 0)
        {
            _stream.Write(_output.WrittenSpan);
            _output.ResetWrittenCount();
        }
    }
}
