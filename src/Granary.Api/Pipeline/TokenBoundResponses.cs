using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Services;
using Granary.Mvcc.Errors;
using Granary.Protos;

namespace Granary.Api.Pipeline;

/// <summary>Ends a stream at its first data after its sign-in has ended.</summary>
/// <remarks>
/// The client then resumes with a new token. The last revision that an idle watcher has seen may be compacted by then, so the watcher
/// first gets a progress notification for the revision before the withheld events.
/// </remarks>
internal sealed class TokenBoundResponses(IResponseStream<IMessage> responses, Func<bool> isSignedIn) : IResponseStream<IMessage>
{
    // Watchers that are between the fragments of a response. They would take a progress notification for its last fragment.
    private readonly HashSet<long> _incomplete = [];

    public Task Write(IMessage response, bool flush, CancellationToken cancellationToken)
    {
        var streamed = response as StreamedWatchResponse;
        var watch = streamed?.Head ?? response as WatchResponse;
        var firstRevision = streamed?.FirstRevision ?? watch?.Events.FirstOrDefault()?.Kv.ModRevision;
        var isExempt = watch is not null && (_incomplete.Remove(watch.WatchId) || firstRevision is null);
        if (!isExempt && !isSignedIn())
        {
            return End(watch, firstRevision ?? 0, cancellationToken);
        }

        if (watch is { Fragment: true })
        {
            _incomplete.Add(watch.WatchId);
        }

        return responses.Write(response, flush, cancellationToken);
    }

    private async Task End(WatchResponse? withheld, long firstRevision, CancellationToken cancellationToken)
    {
        if (withheld is not null)
        {
            var progress = new WatchResponse { Header = withheld.Header.Clone(), WatchId = withheld.WatchId };
            progress.Header.Revision = firstRevision - 1;
            await responses.Write(progress, flush: true, cancellationToken);
        }

        throw new EtcdException(EtcdError.InvalidAuthToken);
    }
}
