using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Granary.Hosting.Listening;
using Granary.TestSupport;

namespace Granary.Server.Tests.Connections;

/// <summary>How a large response passes through TLS. Each record and each flush costs both sides CPU time.</summary>
public sealed class TlsRecordTests
{
    private const int RecordHeaderBytes = 5;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("1.1")]
    [InlineData("2.0")]
    public async Task A_large_response_arrives_whole_and_in_large_records(string httpVersion)
    {
        await using var server = TestSupport.Server.NotStarted(Product.Granary, "--engine=memory");
        var authority = new Authority(server.Home, "authority");
        var (certificate, key) = authority.Issue("server");
        var url = $"https://127.0.0.1:{LoopbackPorts.Take()}";
        server.Flags.Add($"--listen-client-urls={server.Address},{url}");
        server.Flags.Add($"--cert-file={certificate}");
        server.Flags.Add($"--key-file={key}");
        await server.StartAgain(Cancellation);
        var received = new List<byte>();
        using var http = NewClient(authority, Version.Parse(httpVersion), received);
        var value = new byte[1 << 20];
        new Random(1).NextBytes(value);
        var large = new Uri($"{url}/kv/large");
        using var content = new ByteArrayContent(value);
        using var put = await http.PutAsync(large, content, Cancellation);
        Assert.True(put.IsSuccessStatusCode);

        Assert.Equal(value, await http.GetByteArrayAsync(large, Cancellation));

        Assert.InRange(RecordSizes(received).Where(static size => size > 8 << 10).Sum(), value.Length / 2, 2 * value.Length);
    }

    [Fact]
    public async Task Deferred_writes_reach_the_socket_with_the_next_flush()
    {
        var socket = new Pipe();
        var writer = new BulkWriter(socket.Writer) { DefersWrites = true };

        await writer.WriteAsync(new byte[10_000], Cancellation);
        await writer.WriteAsync(new byte[20_000], Cancellation);
        Assert.False(socket.Reader.TryRead(out _));

        await writer.FlushAsync(Cancellation);
        Assert.Equal(30_000, (await socket.Reader.ReadAsync(Cancellation)).Buffer.Length);
    }

    private static IEnumerable<int> RecordSizes(List<byte> received)
    {
        byte[] bytes;
        lock (received)
        {
            bytes = [.. received];
        }

        for (var at = 0; at + RecordHeaderBytes <= bytes.Length;)
        {
            var size = BinaryPrimitives.ReadUInt16BigEndian(bytes.AsSpan(at + 3));
            at += RecordHeaderBytes + size;
            yield return size;
        }
    }

    private static HttpClient NewClient(Authority authority, Version version, List<byte> received)
    {
        var policy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        policy.CustomTrustStore.ImportFromPemFile(authority.CertificateFile);
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            InitialHttp2StreamWindowSize = 4 << 20,
            SslOptions = { CertificateChainPolicy = policy },
            ConnectCallback = async (context, cancellationToken) =>
            {
                var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
                await socket.ConnectAsync(IPAddress.Loopback, context.DnsEndPoint.Port, cancellationToken);
                return new RecordingStream(socket, received);
            },
        };
        return new HttpClient(handler) { DefaultRequestVersion = version, DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact };
    }

    private sealed class RecordingStream(Socket socket, List<byte> received) : NetworkStream(socket, ownsSocket: true)
    {
        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            var count = await base.ReadAsync(buffer, cancellationToken);
            lock (received)
            {
                received.AddRange(buffer.Span[..count]);
            }

            return count;
        }
    }
}
