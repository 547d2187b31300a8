using Granary.Client;
using Granary.Orleans.Streams;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;

namespace Granary.Orleans;

/// <summary>A stream of the changes under a key prefix, for one grain activation.</summary>
public sealed class GranaryStream
{
    private readonly IGrainBase _grain;
    private readonly KeyRange _keys;

    internal GranaryStream(IGrainBase grain, KeyRange keys) => (_grain, _keys) = (grain, keys);

    /// <summary>
    /// Delivers every change under the prefix to the grain, starting at a revision: exactly once, in order, and with all changes of a
    /// revision together. The subscription lasts as long as the activation and survives lost connections and server failures. Subscribe in
    /// <c>OnActivateAsync</c>; a change does not activate the grain. The changes of the grain's own state are left out.
    /// </summary>
    /// <param name="onNext">
    /// Called with each update, between the grain's calls unless the grain is reentrant. If it throws, the same update is retried with a
    /// backoff of up to ten seconds. Updates keep the activation alive.
    /// </param>
    /// <param name="fromRevision">The first revision to deliver, usually the revision of a preceding read plus one.</param>
    /// <param name="onEnd">
    /// Called when the stream ends: with <see cref="CompactedException"/> if the next revision has been compacted, or with another
    /// <see cref="GranaryException"/>, for example if the user may not read the keys. If null, the grain is deactivated, so that its next
    /// call activates it again.
    /// </param>
    /// <returns>An object that ends the subscription when it is disposed of.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The revision is not positive.</exception>
    public IDisposable Subscribe(Func<WatchUpdate, Task> onNext, long fromRevision, Func<Exception, Task>? onEnd = null)
    {
        ArgumentNullException.ThrowIfNull(onNext);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(fromRevision);
        var client = _grain.GrainContext.ActivationServices.GetRequiredService<IGranaryClient>();
        var options = new WatchOptions { StartRevision = fromRevision, ReturnPrevious = true };
        return new GranaryStreamSubscription(
            _grain,
            ending => WithoutOwnState(client.WatchAsync(_keys, options, ending)),
            onNext,
            onEnd ?? Deactivate);
    }

    private IAsyncEnumerable<WatchUpdate> WithoutOwnState(IAsyncEnumerable<WatchUpdate> updates)
    {
        var context = _grain.GrainContext;
        var own = new OwnState(context.ActivationServices.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId, context.GrainId);
        return updates.Where(update => update.Events.Count == 0 || !update.Events.All(IsOwn))
            .Select(update => update.Events.Any(IsOwn) ? update with { Events = [.. update.Events.Where(one => !IsOwn(one))] } : update);

        bool IsOwn(WatchEvent change) => own.Contains(change.Key.Span);
    }

    private Task Deactivate(Exception end)
    {
        _grain.DeactivateOnIdle();
        return Task.CompletedTask;
    }
}
