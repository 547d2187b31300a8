using System.Collections;
using System.Reflection;
using Granary.Orleans.Internals;
using Granary.Orleans.Queues.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Storage;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Agent;

/// <summary>The producers that Orleans records for each stream of a provider. Its service and its state are internal.</summary>
internal sealed class ProducerRegistry
{
    /// <summary>The name of the state of a stream's grain.</summary>
    public const string StateName = "PubSubRendezvousGrain";

    private readonly IStreamPubSub _pubSub;
    private readonly IGrainStorage _storage;
    private readonly Func<IGrainStorage, GrainId, Task<object?>> _read;

    private ProducerRegistry(IServiceProvider host, string provider)
    {
        var runtime = Type.GetType(OrleansInternals.PubSubRuntimeType)!;
        var type = host.GetRequiredService<IOptionsMonitor<StreamPubSubOptions>>().Get(provider).PubSubType;
        _pubSub = (IStreamPubSub)runtime.GetMethod("PubSub")!.Invoke(host.GetRequiredService(runtime), [type])!;
        _read = typeof(ProducerRegistry).GetMethod(nameof(Read), BindingFlags.Static | BindingFlags.NonPublic)!
            .MakeGenericMethod(Type.GetType(OrleansInternals.PubSubStateType)!)
            .CreateDelegate<Func<IGrainStorage, GrainId, Task<object?>>>();
        (_storage, StorageName) = host.GetRequiredService<SubscriptionStorage>().Of(provider);
        GrainIdPrefix = $"pubsubrendezvous/{provider}/";
    }

    /// <summary>The name of the grain storage in the keys of those states.</summary>
    public string StorageName { get; }

    /// <summary>How the IDs of the grains of the provider's streams begin.</summary>
    public string GrainIdPrefix { get; }

    /// <summary>Returns null if this version of Orleans lacks it.</summary>
    public static ProducerRegistry? Of(IServiceProvider host, string provider) =>
        OrleansInternals.PubSub.Probe!() ? new ProducerRegistry(host, provider) : null;

    /// <summary>Orleans deletes a stream's state when it has neither producers nor subscriptions.</summary>
    public Task Remove(QualifiedStreamId stream, GrainId producer, CancellationToken cancellationToken) =>
        _pubSub.UnregisterProducer(stream, producer, cancellationToken);

    /// <summary>Reads the state of a stream's grain without activating it.</summary>
    public async Task<List<(QualifiedStreamId Stream, GrainId Producer)>> ProducersOf(GrainId grain)
    {
        if (await _read(_storage, grain) is not { } state)
        {
            return [];
        }

        var producers = ((IEnumerable)state.GetType().GetProperty("Producers")!.GetValue(state)!).Cast<object>();
        return [.. producers.Select(static one => (Field<QualifiedStreamId>(one, "Stream"), Field<GrainId>(one, "Producer")))];
    }

    private static T Field<T>(object owner, string name) => (T)owner.GetType().GetField(name)!.GetValue(owner)!;

    private static async Task<object?> Read<T>(IGrainStorage storage, GrainId grain)
    {
        var state = new GrainState<T>();
        await storage.ReadStateAsync(StateName, grain, state);
        return state.RecordExists ? state.State : null;
    }
}
