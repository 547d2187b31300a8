using System.Net;
using System.Net.Sockets;

namespace Granary.Fuzz.Tests;

/// <summary>A connection over which anything is sent, and which may be closed at any time.</summary>
internal sealed class RawConnection : IDisposable
{
    private readonly TcpClient _client;
    private readonly NetworkStream _stream;

    private RawConnection(TcpClient client)
    {
        _client = client;
        _stream = client.GetStream();
    }

    public static async Task<RawConnection> Connect(IPEndPoint endpoint, CancellationToken cancellationToken)
    {
        var client = new TcpClient { NoDelay = true };
        try
        {
            await client.ConnectAsync(endpoint, cancellationToken);
            return new RawConnection(client);
        }
        catch
        {
            client.Dispose();
            throw;
        }
    }

    /// <summary>Sends the bytes, unless the server has closed the connection, and then shuts down the sending side.</summary>
    public async Task SendAll(byte[] bytes, CancellationToken cancellationToken)
    {
        try
        {
            await _stream.WriteAsync(bytes, cancellationToken);
            _client.Client.Shutdown(SocketShutdown.Send);
        }
        catch (Exception exception) when (exception is IOException or SocketException)
        {
            // The server has closed the connection.
        }
    }

    /// <summary>Sends until the server closes the connection, or until canceled.</summary>
    /// <param name="beginning">The bytes to send first.</param>
    /// <param name="next">Generates the bytes to send repeatedly after that.</param>
    /// <param name="ending">A token that stops the flood.</param>
    /// <returns>The number of sends.</returns>
    public async Task<long> Flood(byte[] beginning, Func<byte[]> next, CancellationToken ending)
    {
        var sent = 0L;
        try
        {
            await _stream.WriteAsync(beginning, ending);
            while (!ending.IsCancellationRequested)
            {
                await _stream.WriteAsync(next(), ending);
                sent++;
            }
        }
        catch (Exception exception) when (exception is IOException or ObjectDisposedException or OperationCanceledException)
        {
            // The server closed the connection, or the test canceled the flood.
        }

        return sent;
    }

    /// <summary>Reads until the connection closes, and returns the number of bytes.</summary>
    public async Task<long> ReadToEnd(CancellationToken cancellationToken)
    {
        var buffer = new byte[16 << 10];
        var total = 0L;
        try
        {
            int read;
            while ((read = await _stream.ReadAsync(buffer, cancellationToken)) > 0)
            {
                total += read;
            }
        }
        catch (IOException)
        {
            // The connection was reset.
        }

        return total;
    }

    public void Dispose() => _client.Dispose();
}
