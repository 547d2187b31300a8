using Granary.Grains.Watches;
using Granary.Protos;

namespace Granary.Api.Services;

/// <summary>A watcher for the server's own services, such as a lock waiter.</summary>
internal sealed class OwnWatch(Watches watches, long stream, WatchSendBuffer sendBuffer) : IAsyncDisposable
{
    // The rest of a deferred response. A service does not need a revision's events together.
    private (ResponseHeader Header, IAsyncEnumerator<List<Event>> Chunks)? _deferred;

    /// <summary>The next response that has events, or null when the watch was canceled: what it needs is compacted, or its caller may not see it.</summary>
    public async Task<WatchResponse?> Next(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (_deferred is var (header, chunks) && !sendBuffer.Stall.Evicted.IsCompleted && await chunks.MoveNextAsync())
            {
                return new WatchResponse { Header = header, Events = { chunks.Current } };
            }

            _deferred = null;
            var isTaken = sendBuffer.TryTake(out var outgoing, out _, out var hasSpaceAgain);
            if (hasSpaceAgain)
            {
                await watches.Hub.Resume(stream);
            }

            if (!isTaken)
            {
                await sendBuffer.WaitToTake(cancellationToken);
            }
            else if (outgoing.Response.Canceled)
            {
                return null;
            }
            else if (outgoing.Deferred is { } deferred)
            {
                var read = deferred.Read(isEncoded: false, cancellationToken);
                _deferred = (outgoing.Response.Header, read.GetAsyncEnumerator(cancellationToken));
            }
            else if (outgoing.Response.Events.Count > 0)
            {
                return outgoing.Response;
            }
        }
    }

    public ValueTask DisposeAsync() => watches.Close(stream);
}
