using System.Diagnostics;
using Google.Protobuf;
using Granary.Benchmarks.Load;
using Granary.Protos;
using Grpc.Core;
using HdrHistogram;

namespace Granary.Benchmarks.Stores;

/// <summary>Starts 200 puts a second on schedule, and watches them. Both latencies are measured from the start of a put.</summary>
internal static class QuietTenant
{
    private const int PutsPerSecond = 200;

    private static readonly ByteString Key = ByteString.CopyFromUtf8("quiet");

    /// <summary>Returns the p99 of the responses and of the events, in milliseconds. A failed put counts with its duration.</summary>
    public static async Task<(double Writes, double Events)> Measure(Uri endpoint, TimeSpan duration, CancellationToken stop)
    {
        using var connection = new Connection(endpoint);
        using var watch = connection.Watch.Watch(cancellationToken: stop);
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new() { Key = Key } }, stop);
        await watch.ResponseStream.MoveNext(stop);

        var writes = NewHistogram();
        var events = NewHistogram();
        var watching = Task.Run(ReadEvents, CancellationToken.None);
        List<Task> puts = [];
        for (var begin = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(begin) < duration; await Task.Delay(1, stop))
        {
            while (puts.Count < Stopwatch.GetElapsedTime(begin).TotalSeconds * PutsPerSecond)
            {
                puts.Add(Put());
            }
        }

        await Task.WhenAll(puts);
        await connection.Kv.DeleteRangeAsync(new() { Key = Key }, cancellationToken: stop);
        await watching.WaitAsync(TimeSpan.FromMinutes(1), stop);
        return (Percentiles.Of(writes).P99, Percentiles.Of(events).P99);

        async Task Put()
        {
            var start = Stopwatch.GetTimestamp();
            var value = new byte[256];
            BitConverter.TryWriteBytes(value, start);
            var response = connection.Kv.PutAsync(new() { Key = Key, Value = ByteString.CopyFrom(value) }, cancellationToken: stop);
            await ((Task)response.ResponseAsync).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Record(writes, start);
        }

        // The deletion follows all puts.
        async Task ReadEvents()
        {
            await foreach (var change in watch.ResponseStream.ReadAllAsync(stop).SelectMany(static response => response.Events))
            {
                if (change.Type == Event.Types.EventType.Delete)
                {
                    return;
                }

                Record(events, BitConverter.ToInt64(change.Kv.Value.Span));
            }
        }
    }

    private static LongConcurrentHistogram NewHistogram() => new(1, 600_000_000, 3);

    private static void Record(LongConcurrentHistogram latencies, long start) =>
        latencies.RecordValue(Math.Max(1, (long)Stopwatch.GetElapsedTime(start).TotalMicroseconds));
}
