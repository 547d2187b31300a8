using System.Runtime.CompilerServices;
using Granary.Protos;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Scans;
using Granary.Streams.Reading;

namespace Granary.Grains.Watches;

/// <summary>The events of a response that memory cannot hold. The sender reads them from the store, as its client takes them.</summary>
public sealed class DeferredResponse : IDisposable
{
    // Hundreds of streams must not queue their chunks ahead of the ranges and passes of all stores.
    private static readonly SemaphoreSlim Reads = new(Environment.ProcessorCount);

    private readonly DeferredEvents _events;
    private readonly Watcher _watcher;
    private readonly WatchMetrics _metrics;
    private bool _isCounted;

    internal DeferredResponse(Watcher watcher, PassPart part, WatchMetrics metrics)
    {
        _events = new DeferredEvents(part);
        _watcher = watcher;
        _metrics = metrics;
        FirstRevision = part.Events[0].Kv.ModRevision;
    }

    public long FirstRevision { get; }

    /// <summary>Reads the events in chunks, none of which is empty. Every call yields the same events.</summary>
    /// <param name="isEncoded">Whether the caller encodes each chunk before it reads on. Large values then hold no memory.</param>
    /// <param name="cancellationToken">A token that cancels the reading.</param>
    public async IAsyncEnumerable<List<Event>> Read(bool isEncoded, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var count = 0;
        for (EventPosition? next = _events.Start; next is { } position;)
        {
            (var chunk, next) = await ReadChunk(position, isEncoded, cancellationToken);
            _watcher.Stream.SendBuffer.Stall.RecordProgress();
            count += chunk.Count;
            if (chunk.Count > 0)
            {
                yield return chunk;
            }
        }

        _metrics.Events.Add(_isCounted ? 0 : count);
        _isCounted = true;
    }

    /// <summary>Records that the events cannot be sent. The hub cancels the watcher when it next resumes the stream.</summary>
    public void Abandon() => _watcher.IsAbandoned = true;

    public void Dispose() => _events.Dispose();

    private async Task<(List<Event>, EventPosition?)> ReadChunk(EventPosition from, bool isEncoded, CancellationToken cancellationToken)
    {
        await Reads.WaitAsync(cancellationToken);
        try
        {
            return await ScanThreads.Steps.Run(() => _events.Read(from, isEncoded), cancellationToken);
        }
        finally
        {
            Reads.Release();
        }
    }
}
