using Google.Protobuf;
using Granary.Protos;

namespace Granary.Benchmarks.Load;

/// <summary>Small puts in an <see cref="OpenLoop"/>.</summary>
internal static class PacedPuts
{
    private const int Keys = 10_000;
    private const int Connections = 10;

    private static readonly ByteString Value = ByteString.CopyFrom(new byte[256]);

    public static Task<Percentiles> Run(Uri endpoint, int perSecond, TimeSpan duration, CancellationToken cancellationToken, string? token = null) =>
        RunWhile(endpoint, perSecond, elapsed => elapsed < duration, cancellationToken, token);

    /// <param name="endpoint">The server.</param>
    /// <param name="perSecond">Puts per second.</param>
    /// <param name="goesOn">Called periodically with the elapsed time. Returns whether to continue.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    /// <param name="token">The user's auth token, or null.</param>
    public static async Task<Percentiles> RunWhile(Uri endpoint, int perSecond, Func<TimeSpan, bool> goesOn, CancellationToken cancellationToken, string? token = null)
    {
        var connections = Connection.Open(endpoint, Connections, token is null ? null : new Credentials(Token: token));
        var latencies = await OpenLoop.Run(perSecond, goesOn, Put, cancellationToken);
        Array.ForEach(connections, connection => connection.Dispose());
        return latencies;

        Task Put(int number)
        {
            var request = new PutRequest { Key = ByteString.CopyFromUtf8($"paced{number % Keys}"), Value = Value };
            return connections[number % Connections].Kv.PutAsync(request, cancellationToken: cancellationToken).ResponseAsync;
        }
    }
}
