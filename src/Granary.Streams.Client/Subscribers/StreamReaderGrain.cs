using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Microsoft.Extensions.Hosting;
using Orleans.Concurrency;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>Reads for an Orleans client. As a stateless worker it runs on the silo of its gateway, and needs no directory.</summary>
[StatelessWorker(1, removeIdleWorkers: false), CollectionAgeLimit(Minutes = 2), GrainType("granary-stream-reader")]
internal sealed class StreamReaderGrain(StreamReaders readers, IChangeSource source, IStreamStore store, IHostApplicationLifetime lifetime)
    : Grain, IStreamReaderGrain, IDisposable
{
    private readonly CursorReader _reader = new(source, store, lifetime);

    private CursorReader Reader => readers is LocalStreamReaders
        ? throw new NotSupportedException(
            "An Orleans client cannot subscribe to keys through an application's silo, because its ports have no " +
            "login. Watch them with an IGranaryClient, or subscribe in a grain.")
        : _reader;

    public Task<long> GetRevision() => Reader.GetRevision();

    public Task<StreamBatch> Read(StreamId stream, ItemPosition from, CancellationToken cancellationToken) =>
        Reader.Read(stream, from, cancellationToken);

    public Task Close()
    {
        DeactivateOnIdle();
        return Task.CompletedTask;
    }

    public void Dispose() => _reader.Dispose();
}
