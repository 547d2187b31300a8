using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Subscribers;

/// <summary>The grain classes with implicit subscriptions at one moment: those of the silos, and the stored ones.</summary>
internal sealed class SubscriberClasses
{
    private readonly Dictionary<GrainType, SubscriberRecord> _stored;
    private readonly ClusterManifest _manifest;
    private readonly IServiceProvider _host;
    private readonly (string Class, string Pattern, IStreamNamespacePredicate Namespaces)[] _former;

    public SubscriberClasses(Dictionary<GrainType, SubscriberRecord> stored, ClusterManifest manifest, IServiceProvider host)
    {
        _stored = stored;
        _manifest = manifest;
        _host = host;

        // During a deployment, the silos can have different versions of a class.
        var running = manifest.AllGrainManifests.SelectMany(static silo => silo.Grains)
            .ToLookup(static grain => grain.Key, static grain => SubscriberRecord.Of(grain.Key, grain.Value));
        var known = running.Select(versions => Describe(versions.Key, [.. versions], isRunning: true))
            .Concat(stored.Where(one => !running.Contains(one.Key)).Select(one => Describe(one.Key, [one.Value], isRunning: false)))
            .ToList();
        All = [.. known.Where(static one => one.Namespaces.Length > 0)];
        _former = [.. stored.Values.SelectMany(static one => one.Former ?? [], (one, former) => (one.Class, former, PredicateOf(former)))];
        Names = [.. known.SelectMany(static one => one.Names)];
    }

    public SubscriberClass[] All { get; }

    /// <summary>The names of all known grain classes, also of those without an implicit subscription.</summary>
    public HashSet<string> Names { get; }

    public bool IsOf(Dictionary<GrainType, SubscriberRecord> stored, ClusterManifest manifest) =>
        stored == _stored && manifest == _manifest;

    public bool IsAbsent(GrainType type) => Array.Exists(All, one => one.Type == type && !one.IsRunning);

    /// <summary>Returns why the items of a namespace without subscribers must be kept, or null.</summary>
    public string? AbandonmentOf(string? space)
    {
        var (subscriber, pattern, _) = Array.Find(_former, one => !string.IsNullOrEmpty(space) && one.Namespaces.IsMatch(space));
        return subscriber is null ? null
            : $"{subscriber} no longer subscribes to '{space}', and nothing else does. Subscribe again, and redeliver the item. To drop " +
                $"such items: {Removal.LineFor(SubscriberRecord.NameOf(pattern))}";
    }

    /// <summary>Returns why Orleans cannot derive a subscriber's ID from a stream's key, or null.</summary>
    public string? ObstacleOf(StreamId stream)
    {
        var space = stream.GetNamespace();
        foreach (var subscriber in All.Where(one => one.IsRunning && one.Subscribes(space)))
        {
            var bindings = _host.GetRequiredService<GrainBindingsResolver>().GetBindings(subscriber.Type);
            var mapper = bindings.Bindings.Select(static one => one.GetValueOrDefault(WellKnownGrainTypeProperties.StreamIdMapperKey))
                .FirstOrDefault(static name => !string.IsNullOrWhiteSpace(name));
            try
            {
                _host.GetKeyedService<IStreamIdMapper>(mapper ?? DefaultStreamIdMapper.Name)?.GetGrainKeyId(bindings, stream);
            }
            catch (Exception exception) when (exception is ArgumentException or FormatException or OverflowException)
            {
                return $"The key of the stream {stream} is not a valid key for its subscriber {subscriber.Name}. Publish with that " +
                    "class's type of key.";
            }
        }

        return null;
    }

    private SubscriberClass Describe(GrainType type, SubscriberRecord[] versions, bool isRunning)
    {
        var patterns = versions.SelectMany(static version => version.Patterns).Distinct();
        return new SubscriberClass(type, versions[0].Class, isRunning, [.. patterns.Select(PredicateOf)]);
    }

    // A predicate of the application's own may have left with its class. Any stream may then be that class's.
    private IStreamNamespacePredicate PredicateOf(string pattern)
    {
        try
        {
            foreach (var provider in _host.GetServices<IStreamNamespacePredicateProvider>())
            {
                if (provider.TryGetPredicate(pattern, out var predicate))
                {
                    return predicate;
                }
            }
        }
        catch (Exception exception) when (exception is TypeLoadException or IOException or ArgumentException)
        {
            return PredicateOf(SubscriberRecord.AllNamespaces);
        }

        return PredicateOf(SubscriberRecord.AllNamespaces);
    }
}

/// <param name="Type">The type in the IDs of its grains.</param>
/// <param name="Name">The name of the class, with its namespace.</param>
/// <param name="IsRunning">Whether a silo of the cluster has it.</param>
/// <param name="Namespaces">The streams to which it subscribes.</param>
internal sealed record SubscriberClass(GrainType Type, string Name, bool IsRunning, IStreamNamespacePredicate[] Namespaces)
{
    /// <summary>The name with and without the namespace.</summary>
    public string[] Names => [Name, Name[(Name.LastIndexOfAny(['.', '+']) + 1)..]];

    public bool Subscribes(string? space) => !string.IsNullOrWhiteSpace(space) && Array.Exists(Namespaces, one => one.IsMatch(space));
}
