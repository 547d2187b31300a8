using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;

namespace Granary.Api.Pipeline;

/// <summary>Ends a stream at its first data after the identity provider's token has become invalid.</summary>
/// <remarks>
/// The client then resumes with a new token. The last revision that an idle watcher has seen may be compacted by then, so the watcher
/// first gets a progress notification for the revision before the withheld events.
/// </remarks>
internal sealed class TokenBoundResponses(IResponseStream<IMessage> responses, TokenVerdict token) : IResponseStream<IMessage>
{
    // Watchers that are between the fragments of a response. They would take a progress notification for its last fragment.
    private readonly HashSet<long> _incomplete = [];

    public Task Write(IMessage response, bool flush, CancellationToken cancellationToken)
    {
        var watch = response as WatchResponse;
        var isExempt = watch is not null && (_incomplete.Remove(watch.WatchId) || watch.Events.Count == 0);
        if (!isExempt && ExternalTokens.CallerOf(token) is null)
        {
            return End(watch, cancellationToken);
        }

        if (watch is { Fragment: true })
        {
            _incomplete.Add(watch.WatchId);
        }

        return responses.Write(response, flush, cancellationToken);
    }

    private async Task End(WatchResponse? withheld, CancellationToken cancellationToken)
    {
        if (withheld is not null)
        {
            var progress = new WatchResponse { Header = withheld.Header.Clone(), WatchId = withheld.WatchId };
            progress.Header.Revision = withheld.Events[0].Kv.ModRevision - 1;
            await responses.Write(progress, flush: true, cancellationToken);
        }

        throw new EtcdException(EtcdError.InvalidAuthToken);
    }
}
