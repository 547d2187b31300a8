using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Granary.Hosting.Listening;
using static Granary.TestSupport.Http2Frames;

namespace Granary.Server.Tests.Connections;

/// <summary>Frames that a client sends on a stream after either side has reset that stream.</summary>
public sealed class LateFrameTests
{
    private const int MaxFrameBytes = 16 << 10;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task They_neither_close_the_connection_nor_use_up_its_window()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var client = new TcpClient { NoDelay = true };
        await client.ConnectAsync(IPEndPoint.Parse(server.Channel.Target), Cancellation);
        var connection = client.GetStream();
        await Send(Beginning(ushort.MaxValue));

        // Together they are twice the connection's window.
        var (window, stream) = ((int)ushort.MaxValue, 1);
        for (; stream < 8; stream += 2)
        {
            await Send([.. Call(stream), .. Reset(stream), .. Frame(WindowUpdate, 0, stream, [0, 0, 0, 1]), .. Reset(stream)]);
            for (var i = 0; i < 128; i++)
            {
                for (window -= MaxFrameBytes; window < 100;)
                {
                    await Receive().WaitAsync(Generous, Cancellation);
                }

                await Send(Frame(Data, 0, stream, new byte[MaxFrameBytes]));
            }
        }

        await Send([.. Call(stream), .. Frame(Data, EndStream, stream, new byte[5])]);
        while (await Receive().WaitAsync(Generous, Cancellation) != (Data, stream))
        {
            Assert.InRange(window, 0, 4 << 20);
        }

        ValueTask Send(byte[] bytes) => connection.WriteAsync(bytes, Cancellation);

        async Task<(byte Type, int Stream)> Receive()
        {
            var header = new byte[FrameHeaderBytes];
            await connection.ReadExactlyAsync(header, Cancellation);
            var payload = new byte[BinaryPrimitives.ReadInt32BigEndian(header) >> 8];
            await connection.ReadExactlyAsync(payload, Cancellation);
            var frame = (header[3], BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(5)));
            window += frame == (WindowUpdate, 0) ? BinaryPrimitives.ReadInt32BigEndian(payload) : 0;
            if (frame == (Ping, 0))
            {
                Assert.NotEqual(Acknowledged, header[4]);
                await Send(Frame(Ping, Acknowledged, 0, payload));
            }

            return frame;
        }
    }

    [Fact]
    public async Task Only_their_headers_change_however_the_bytes_arrive()
    {
        byte[] before = [.. Beginning(0), .. Call(1), .. Frame(Data, 0, 1, Reset(3)), .. Reset(1)];
        byte[] after = [.. Call(3), .. Frame(Data, EndStream, 3, "kept"u8)];
        byte[] sent = [.. before, .. Frame(Data, EndStream, 1, "late"u8), .. after];
        for (var size = 1; size <= sent.Length; size++)
        {
            var pipe = new Pipe();
            var input = new LateFrameTransport(new DuplexPipe(pipe.Reader, pipe.Writer), new LateFrames()).Input;
            List<byte> seen = [];
            foreach (var part in sent.Chunk(size))
            {
                await pipe.Writer.WriteAsync(part, Cancellation);
                while (input.TryRead(out var read))
                {
                    var taken = read.Buffer.Slice(0, Math.Min(read.Buffer.Length, 7));
                    seen.AddRange(taken.ToArray());
                    input.AdvanceTo(taken.End);
                }
            }

            Assert.Equal([.. before, .. Frame(0xef, 0, 0, "late"u8), .. after], seen);
        }
    }

    [Fact]
    public void After_a_reset_by_the_server_only_data_is_ignored_however_that_reset_was_written()
    {
        byte[] output = [.. Frame(Data, 0, 3, Reset(3)), .. Frame(Data, 0, 3, []), .. Reset(1), .. Frame(Data, 0, 3, "more"u8)];
        byte[] kept = [.. Frame(Data, 0, 3, "kept"u8), .. Reset(1)];
        for (var size = 1; size <= output.Length; size++)
        {
            var pipe = new Pipe();
            var frames = new LateFrames();
            var transport = new LateFrameTransport(new DuplexPipe(pipe.Reader, pipe.Writer), frames);
            output.Chunk(size).ToList().ForEach(part => transport.Output.Write(part));
            byte[] input = [.. Beginning(0), .. Frame(Data, 0, 1, "late"u8), .. kept];

            frames.Inspect(new ReadOnlySequence<byte>(input));

            Assert.Equal([.. Beginning(0), .. Frame(0xef, 0, 0, "late"u8), .. kept], input);
        }
    }

    [Fact]
    public async Task A_client_receives_acknowledgements_only_for_its_own_pings()
    {
        var (ping, acknowledgement) = (Frame(Ping, 0, 0, new byte[8]), Frame(Ping, Acknowledged, 0, new byte[8]));

        // The last of these frames exceeds 512 KiB, and becomes a PING.
        var late = Enumerable.Range(0, 33).SelectMany(_ => Frame(Data, 0, 1, new byte[MaxFrameBytes])).ToArray();
        byte[] output = [.. acknowledgement, .. ping, .. acknowledgement, .. acknowledgement];
        for (var size = 1; size <= output.Length; size++)
        {
            var pipe = new Pipe();
            var frames = new LateFrames();
            var transport = new LateFrameTransport(new DuplexPipe(pipe.Reader, pipe.Writer), frames);
            frames.Inspect(new ReadOnlySequence<byte>([.. Beginning(0), .. ping, .. acknowledgement, .. Reset(1), .. late, .. ping]));

            output.Chunk(size).ToList().ForEach(part => transport.Output.Write(part));

            await pipe.Writer.CompleteAsync();
            var sent = await pipe.Reader.ReadAsync(Cancellation);
            Assert.Equal([.. acknowledgement, .. ping, .. ping, .. acknowledgement], sent.Buffer.ToArray());
        }
    }

    private static byte[] Call(int stream) => Frame(Headers, EndHeaders, stream, CallHeaders("/etcdserverpb.Maintenance/Status"));

    private static byte[] Reset(int stream) => Frame(ResetStream, 0, stream, [0, 0, 0, 8]);
}
