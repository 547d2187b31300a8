using System.Diagnostics;
using Granary.Client;
using Grpc.Core;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>Rejects this process's writes to a queue that is full. It needs no running reader, and is thread-safe.</summary>
/// <remarks>It measures the queue again after writing a sixteenth of the limit, so each process can exceed the limit by that.</remarks>
internal sealed class BacklogLimit(QueueServices services, int queue)
{
    private static readonly TimeSpan FullInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private Task _measuring = Task.CompletedTask;
    private long _creditBytes;
    private long? _fullSince;

    /// <exception cref="GranaryException">The queue is full, or cannot be measured.</exception>
    public async ValueTask Admit(long bytes, StreamId stream)
    {
        while (TryTake(bytes, stream) is { } measuring)
        {
            await measuring;
        }
    }

    // Returns null, or the measurement to wait for.
    private Task? TryTake(long bytes, StreamId stream)
    {
        lock (_gate)
        {
            if (_creditBytes > 0)
            {
                _creditBytes -= bytes;
                return null;
            }

            if (_fullSince is { } since && Stopwatch.GetElapsedTime(since) < FullInterval)
            {
                services.Metrics.CountRejection(services.Name);
                throw new GranaryException(
                    $"The queue of the stream {stream} in '{services.Name}' has {services.Options.MaxBacklogBytes} undelivered bytes. " +
                    "Try again later, look for a slow or failing subscriber, or raise GranaryQueueOptions.MaxBacklogBytes.",
                    StatusCode.ResourceExhausted,
                    mayHaveHappened: false);
            }

            _measuring = _measuring.IsCompleted ? Task.Run(Measure) : _measuring;
            return _measuring;
        }
    }

    private async Task Measure()
    {
        var limit = services.Options.MaxBacklogBytes;
        var listed = await services.Client.RangeAsync(services.Keys.EntriesOf(queue), new RangeOptions { KeysOnly = true });
        var free = limit - listed.KeyValues.Sum(static entry => QueueKeys.BacklogBytesOf(entry.Key));
        lock (_gate)
        {
            _creditBytes = free > 0 ? 1 + (limit / 16) : 0;
            _fullSince = free > 0 ? null : Stopwatch.GetTimestamp();
        }
    }
}
