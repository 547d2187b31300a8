using Google.Protobuf;
using Granary.Grains.Usage;
using Granary.Mvcc.Auth;
using Granary.Protos;

namespace Granary.Grains.Watches;

/// <summary>
/// Delivers events to one silo's watchers. Its key is the silo's address, and a watch stream is identified by a number from the silo's
/// registry. Every response to a client goes through the stream's send buffer, in order with its events.
/// </summary>
[Alias("Granary.IWatchHubGrain")]
public interface IWatchHubGrain : IGrainWithStringKey
{
    /// <summary>Creates a watcher on a stream if the caller may read the watched keys. The response reports the outcome.</summary>
    [Alias("Create")]
    ValueTask Create(long stream, WatchCreateRequest request, [Immutable] Caller caller);

    /// <summary>Replies that a watcher was not created, and why.</summary>
    [Alias("Refuse")]
    ValueTask Refuse(long stream, string reason);

    /// <summary>Cancels a watcher. There is no response if the stream has no watcher with this ID.</summary>
    [Alias("Cancel")]
    ValueTask Cancel(long stream, long watchId);

    /// <summary>
    /// Requests a progress notification for the whole stream. It is sent only if no watcher is lagging or starts at a future revision.
    /// </summary>
    [Alias("RequestProgress")]
    ValueTask RequestProgress(long stream);

    /// <summary>
    /// Sends a progress notification to each watcher that requested them and has had no events since the previous one was due.
    /// </summary>
    [Alias("NotifyProgress")]
    ValueTask NotifyProgress(long stream);

    /// <summary>Reports that the stream's send buffer has capacity again after it was full.</summary>
    [Alias("Resume")]
    ValueTask Resume(long stream);

    /// <summary>Returns a bounded sample of the watchers whose first key has a prefix.</summary>
    [Alias("Sample")]
    ValueTask<WatcherSample[]> Sample(ByteString prefix);

    /// <summary>Frees all watchers of a stream.</summary>
    [Alias("Close")]
    ValueTask Close(long stream);
}
