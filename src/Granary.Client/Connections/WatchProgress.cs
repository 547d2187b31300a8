using System.Threading.Channels;
using Granary.Protos;

namespace Granary.Client.Connections;

/// <summary>Lets the owner of a watch ask for a progress update at any time, across the watch's reconnections. It is thread-safe.</summary>
internal sealed class WatchProgress
{
    private static readonly WatchRequest Request = new() { ProgressRequest = new WatchProgressRequest() };

    private readonly Channel<WatchRequest> _requests =
        Channel.CreateBounded<WatchRequest>(new BoundedChannelOptions(capacity: 1) { FullMode = BoundedChannelFullMode.DropWrite });

    private int _streams;

    /// <summary>Returns false unless the watch has a stream whose server responds reliably. A server may still ignore a request.</summary>
    public bool TryRequest() => Volatile.Read(ref _streams) > 0 && _requests.Writer.TryWrite(Request);

    /// <summary>Passes the requests to one stream, until that fails or the token is canceled.</summary>
    public async Task Serve(Func<WatchRequest, Task> send, CancellationToken ended)
    {
        Interlocked.Increment(ref _streams);
        try
        {
            while (true)
            {
                await send(await _requests.Reader.ReadAsync(ended).ConfigureAwait(false)).ConfigureAwait(false);
            }
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            // A request fails only with its stream, which reports the reason itself.
        }
        finally
        {
            Interlocked.Decrement(ref _streams);
        }
    }
}
