using Granary.Protos;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Microsoft.Extensions.Hosting;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>Holds a client's cursor between its reads, which must not overlap.</summary>
internal sealed class CursorReader(IChangeSource source, IStreamStore store, IHostApplicationLifetime lifetime)
    : IStreamReaderGrain, IDisposable
{
    private static readonly TimeSpan PollTimeout = TimeSpan.FromSeconds(2);

    private IStreamCursor? _cursor;

    // The end of the last response.
    private ItemPosition _next;

    public async Task<long> GetRevision() => (await ReadHeader(CancellationToken.None)).Revision;

    public async Task<StreamBatch> Read(StreamId stream, ItemPosition from, CancellationToken cancellationToken)
    {
        ResponseHeader? header = null;
        if (_cursor is null || from != _next)
        {
            // It tells the client whether its position belongs to this store.
            header = await ReadHeader(cancellationToken);
            _cursor?.Dispose();
            _cursor = source.Open(CommitStream.KeysOf(stream), from.Revision);
            _next = from;
        }

        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, lifetime.ApplicationStopping);
        timeout.CancelAfter(PollTimeout);
        StreamBatch batch;
        try
        {
            batch = await _cursor.Read(timeout.Token);
            _cursor.Acknowledge(batch);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            if (!store.HasLeader || lifetime.ApplicationStopping.IsCancellationRequested)
            {
                throw new OrleansException("The gateway's member is stopping or has no leader. The client tries another gateway.");
            }

            batch = new StreamBatch(new ItemPosition(_cursor.Progress.Pending), []);
        }

        _next = batch.Next;
        return batch with { Store = header };
    }

    public Task Close()
    {
        Dispose();
        return Task.CompletedTask;
    }

    public void Dispose() => _cursor?.Dispose();

    private async Task<ResponseHeader> ReadHeader(CancellationToken cancellationToken) =>
        (await store.Execute(Operations.Get(Operations.Only(store.Keys.Subscriptions)), cancellationToken)).Header;
}
