using Granary.Client;
using Granary.Orleans.Streams;
using Microsoft.Extensions.DependencyInjection;
using Orleans;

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
    /// <c>OnActivateAsync</c>; a change does not activate the grain.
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
        return new GranaryStreamSubscription(
            _grain,
            ending => client.WatchAsync(_keys, new WatchOptions { StartRevision = fromRevision, ReturnPrevious = true }, ending),
            onNext,
            onEnd ?? Deactivate);
    }

    private Task Deactivate(Exception end)
    {
        _grain.DeactivateOnIdle();
        return Task.CompletedTask;
    }
}
