using Granary.Orleans.Queues.Subscribers;
using Granary.Platform;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Agent;

/// <summary>Compares the implicit subscribers that an agent has found for a stream with those that the stream has. Thread-safe.</summary>
internal sealed partial class AbsentSubscribers(QueueServices services, IServiceProvider host)
{
    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));

    private readonly bool _hasImplicit = host.GetRequiredService<IOptionsMonitor<StreamPubSubOptions>>().Get(services.Name).PubSubType
        != StreamPubSubType.ExplicitGrainBasedOnly;

    public SubscriberRecords Records { get; } = host.GetRequiredService<SubscriberRecords>();

    /// <summary>Returns the name of a class for which a stream's items must stay, or null.</summary>
    public string? MissingFrom(AgentStream found)
    {
        var classes = Records.Classes;
        foreach (var subscriber in SubscribersIn(classes))
        {
            if (subscriber.Subscribes(found.Namespace) && !found.HasImplicit(subscriber.Type))
            {
                return subscriber.Name;
            }
        }

        var required = services.Options.RequiredSubscribers;
        return required.Count == 0 ? null : required.FirstOrDefault(name => !classes.Names.Contains(name));
    }

    /// <summary>Whether a class of the stream has joined or left the cluster since the agent has looked.</summary>
    public bool IsOutdated(AgentStream found) => Array.Exists(
        SubscribersIn(Records.Classes), one => one.Subscribes(found.Namespace) && one.IsRunning != found.HasImplicit(one.Type));

    /// <inheritdoc cref="SubscriberClasses.ObstacleOf"/>
    public string? ObstacleOf(StreamId stream) => _hasImplicit ? Records.Classes.ObstacleOf(stream) : null;

    /// <inheritdoc cref="SubscriberClasses.AbandonmentOf"/>
    public string? AbandonmentOf(AgentStream found) =>
        _hasImplicit && found.Subscriptions.Count == 0 ? Records.Classes.AbandonmentOf(found.Namespace) : null;

    /// <summary>Reports that items wait for a class, and looks whether it has been retired.</summary>
    public void ReportWaiting(string subscriber)
    {
        Records.Refresh().Ignore();
        if (_warnings.TryPass())
        {
            LogWaiting(services.Logger, services.Name, subscriber);
        }
    }

    [LoggerMessage(
        5,
        LogLevel.Warning,
        "Items of '{Provider}' wait, because no silo has {Class}. Start one. If the class is gone for good, call " +
        "QueueSubscribers.RetireAsync with its name, and remove it from GranaryQueueOptions.RequiredSubscribers if it is there.")]
    private static partial void LogWaiting(ILogger logger, string provider, string @class);

    private SubscriberClass[] SubscribersIn(SubscriberClasses classes) => _hasImplicit ? classes.All : [];
}
