using System.Diagnostics;
using Google.Protobuf;
using Granary.Protos;
using HdrHistogram;

namespace Granary.Benchmarks.Load;

/// <summary>An open loop: each put starts on schedule, whether or not earlier puts have completed.</summary>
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
        var latencies = new LongConcurrentHistogram(1, 60_000_000, 3);
        var running = new List<Task>();
        var begin = Stopwatch.GetTimestamp();
        for (var i = 0; goesOn(Stopwatch.GetElapsedTime(begin));)
        {
            for (var due = (int)(Stopwatch.GetElapsedTime(begin).TotalSeconds * perSecond); i < due; i++)
            {
                running.Add(Put(connections[i % Connections], i));
            }

            await Task.Delay(1, cancellationToken);
        }

        await Task.WhenAll(running);
        Array.ForEach(connections, connection => connection.Dispose());
        return Percentiles.Of(latencies);

        async Task Put(Connection connection, int i)
        {
            var start = Stopwatch.GetTimestamp();
            await connection.Kv.PutAsync(
                new PutRequest { Key = ByteString.CopyFromUtf8($"paced{i % Keys}"), Value = Value }, cancellationToken: cancellationToken);
            latencies.RecordValue(Math.Max(1, (long)Stopwatch.GetElapsedTime(start).TotalMicroseconds));
        }
    }
}
