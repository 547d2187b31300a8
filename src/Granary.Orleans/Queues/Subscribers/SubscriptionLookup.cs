using Granary.Platform;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Subscribers;

/// <summary>Finds the subscriptions of a provider's streams, and the absent classes for which they wait. It is thread-safe.</summary>
internal sealed partial class SubscriptionLookup([ServiceKey] string name, SubscriberRecords records, IServiceProvider host)
{
    private readonly QueueServices _services = host.GetRequiredKeyedService<QueueServices>(name);
    private readonly MessageThrottle _waits = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly MessageThrottle _failures = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly MessageThrottle _refreshes = new(TimeProvider.System, TimeSpan.FromMilliseconds(500));

    public PubSubRecords PubSub { get; } = new(host, name);

    /// <summary>Whether no class has joined or left the cluster, or its records, since a lookup.</summary>
    public bool IsCurrent(FoundSubscriptions found) => found.Classes == records.Classes;

    /// <summary>Returns <paramref name="known"/> itself if nothing has changed.</summary>
    /// <param name="stream">The stream.</param>
    /// <param name="known">The last result, or null.</param>
    /// <param name="revision">The result has every class that was recorded up to this revision.</param>
    /// <param name="cancellationToken">A token that cancels the lookup.</param>
    public async Task<FoundSubscriptions> Find(
        StreamId stream, FoundSubscriptions? known, long revision, CancellationToken cancellationToken)
    {
        var recorded = records.ReadThrough(revision);
        var (stored, version) = await PubSub.ReadExplicit(stream, known?.Explicit ?? [], known?.Version ?? 0, cancellationToken);
        await recorded.WaitAsync(cancellationToken);
        var classes = records.Classes;
        if (known?.Classes == classes && known.Version == version && known.Explicit.SequenceEqual(stored))
        {
            return known;
        }

        if (PubSub.HasImplicit && classes.ObstacleOf(stream) is { } obstacle)
        {
            return new FoundSubscriptions(classes, [], [], Version: -1) { Undeliverable = obstacle };
        }

        var implied = await PubSub.FindImplicit(stream);
        var hasNone = PubSub.HasImplicit && implied is [] && stored is [];
        return new FoundSubscriptions(classes, implied, stored, version)
        {
            AbsentClass = AbsentFrom(implied, stream.GetNamespace(), classes),
            Undeliverable = hasNone ? classes.AbandonmentOf(stream.GetNamespace()) : null,
        };
    }

    /// <summary>Reports that items wait for a class, and looks whether it has been retired.</summary>
    public void ReportWaiting(string subscriber)
    {
        if (_refreshes.TryPass())
        {
            records.Refresh().Ignore();
        }

        if (_waits.TryPass())
        {
            LogWaiting(_services.Logger, name, subscriber);
        }
    }

    public void ReportFailure(StreamId stream, Exception exception)
    {
        if (_failures.TryPass(out var suppressed))
        {
            LogFailed(_services.Logger, stream, exception.Message, suppressed);
        }
    }

    [LoggerMessage(
        5,
        LogLevel.Warning,
        "Items of '{Provider}' wait, because no silo has {Class}. Start one. If the class is gone for good, call " +
        "QueueSubscribers.RetireAsync with its name, and remove it from GranaryQueueOptions.RequiredSubscribers if it is there.")]
    private static partial void LogWaiting(ILogger logger, string provider, string @class);

    [LoggerMessage(10, LogLevel.Warning, "The items of {Stream} wait, because its subscriptions cannot be read: {Reason}{Suppressed}")]
    private static partial void LogFailed(ILogger logger, StreamId stream, string reason, string suppressed);

    private string? AbsentFrom(Subscription[] found, string? space, SubscriberClasses classes)
    {
        foreach (var subscriber in PubSub.HasImplicit ? classes.All : [])
        {
            if (subscriber.Subscribes(space) && !Array.Exists(found, one => one.Subscriber.Type == subscriber.Type))
            {
                return subscriber.Name;
            }
        }

        return _services.Options.RequiredSubscribers.FirstOrDefault(required => !classes.Names.Contains(required));
    }
}

/// <param name="Classes">The grain classes at the time of the lookup.</param>
/// <param name="Implicit">The subscriptions of those that are running.</param>
/// <param name="Explicit">The stored subscriptions.</param>
/// <param name="Version">The mod revision of their record if that is in this store, and otherwise 0.</param>
internal sealed record FoundSubscriptions(SubscriberClasses Classes, Subscription[] Implicit, Subscription[] Explicit, long Version)
{
    /// <summary>The name of a class for which the stream's items must stay, or null.</summary>
    public string? AbsentClass { get; init; }

    /// <summary>Why the items become dead letters, or null.</summary>
    public string? Undeliverable { get; init; }
}
