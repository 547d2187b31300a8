using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Granary.Backup.Tests;

/// <summary>An HTTP server on loopback whose responses a test chooses, including ones that stall.</summary>
internal sealed class ScriptedS3 : IAsyncDisposable
{
    public static readonly Response EmptyListing = new("<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>");

    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stopping = new();
    private readonly Func<Request, Response> _respond;
    private readonly X509Certificate2? _certificate;
    private readonly Task _serving;

    public ScriptedS3(Func<Request, Response> respond, X509Certificate2? certificate = null)
    {
        (_respond, _certificate) = (respond, certificate);
        _listener.Start();
        _serving = Accept();
    }

    public string Endpoint => $"{(_certificate is null ? "http" : "https")}://{_listener.LocalEndpoint}";

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _serving;
        _listener.Dispose();
        _stopping.Dispose();
    }

    private async Task Accept()
    {
        List<Task> connections = [];
        try
        {
            while (true)
            {
                connections.Add(Serve(await _listener.AcceptSocketAsync(_stopping.Token)));
            }
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(connections);
        }
    }

    private async Task Serve(Socket socket)
    {
        await using var plain = new NetworkStream(socket, ownsSocket: true);
        await using Stream stream = _certificate is null ? plain : new SslStream(plain);
        try
        {
            if (stream is SslStream tls)
            {
                await tls.AuthenticateAsServerAsync(new() { ServerCertificate = _certificate }, _stopping.Token);
            }

            using var reader = new StreamReader(stream, Encoding.Latin1);
            while (await reader.ReadLineAsync(_stopping.Token) is { } line)
            {
                var (body, status, stalls) = _respond(await Read(line, reader));
                var sent = stalls ? body[..(body.Length / 2)] : body;
                await Send(stream, $"HTTP/1.1 {status} Scripted\r\nETag: \"1-1\"\r\nContent-Length: {body.Length}\r\n\r\n{sent}");
            }
        }
        catch (Exception exception) when (exception is IOException or AuthenticationException or OperationCanceledException)
        {
            // The client has disconnected, or the test is over.
        }
    }

    private async Task<Request> Read(string line, StreamReader reader)
    {
        var headers = new WebHeaderCollection();
        while (await reader.ReadLineAsync(_stopping.Token) is { Length: > 0 } header)
        {
            // The SDK sends a newline in a credential as it is, which breaks the header.
            if (header.Split(": ", 2) is [var name, var value])
            {
                headers.Add(name, value);
            }
        }

        if (headers["Expect"] is not null)
        {
            await Send(reader.BaseStream, "HTTP/1.1 100 Continue\r\n\r\n");
        }

        var body = new char[int.Parse(headers["Content-Length"] ?? "0", CultureInfo.InvariantCulture)];
        return body.Length == 0 || await reader.ReadBlockAsync(body, _stopping.Token) == body.Length
            ? new Request(line, headers, Encoding.Latin1.GetBytes(body))
            : throw new EndOfStreamException();
    }

    private ValueTask Send(Stream stream, string text) => stream.WriteAsync(Encoding.Latin1.GetBytes(text), _stopping.Token);

    internal sealed record Request(string Line, WebHeaderCollection Headers, byte[] Body)
    {
        public bool Has(string text) => Line.Contains(text, StringComparison.Ordinal);
    }

    internal sealed record Response(string Body, int Status = 200, bool Stalls = false);
}
