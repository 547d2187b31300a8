using System.Collections;
using System.Reflection;
using Granary.Orleans.Internals;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Storage;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Subscribers;

/// <summary>What Orleans knows of the streams of one provider. Its service and its state are internal. It is thread-safe.</summary>
/// <remarks>
/// Orleans stores a subscription before <c>SubscribeAsync</c> returns. Reading that state needs no activation for each stream, and also
/// shows the data of a subscription's filter.
/// </remarks>
internal sealed class PubSubRecords
{
    /// <summary>The name of the state of a stream's grain.</summary>
    public const string StateName = "PubSubRendezvousGrain";

    private static readonly GrainType GrainType = GrainType.Create("pubsubrendezvous");

    private readonly string _provider;
    private readonly bool _hasExplicit;
    private readonly IStreamPubSub _explicit;
    private readonly IStreamPubSub _implicit;
    private readonly IGrainStorage _storage;
    private readonly Func<IGrainStorage, GrainId, Task<object?>> _read;

    public PubSubRecords(IServiceProvider host, string provider)
    {
        var runtime = Type.GetType(OrleansInternals.PubSubRuntimeType)!;
        var type = host.GetRequiredService<IOptionsMonitor<StreamPubSubOptions>>().Get(provider).PubSubType;
        _provider = provider;
        _hasExplicit = type != StreamPubSubType.ImplicitOnly;
        HasImplicit = type != StreamPubSubType.ExplicitGrainBasedOnly;
        _explicit = PubSubOf(StreamPubSubType.ExplicitGrainBasedOnly);
        _implicit = PubSubOf(StreamPubSubType.ImplicitOnly);
        _read = typeof(PubSubRecords).GetMethod(nameof(Read), BindingFlags.Static | BindingFlags.NonPublic)!
            .MakeGenericMethod(Type.GetType(OrleansInternals.PubSubStateType)!)
            .CreateDelegate<Func<IGrainStorage, GrainId, Task<object?>>>();
        (_storage, StorageName) = host.GetRequiredService<SubscriptionStorage>().Of(provider);

        IStreamPubSub PubSubOf(StreamPubSubType kind) =>
            (IStreamPubSub)runtime.GetMethod("PubSub")!.Invoke(host.GetRequiredService(runtime), [kind])!;
    }

    public bool HasImplicit { get; }

    /// <summary>The name of the grain storage in the keys of those states.</summary>
    public string StorageName { get; }

    /// <summary>How the IDs of the grains of the provider's streams begin.</summary>
    public string GrainIdPrefix => $"{GrainType}/{_provider}/";

    public async Task<Subscription[]> FindImplicit(StreamId stream)
    {
        var found = HasImplicit ? await _implicit.GetAllSubscriptions(Qualify(stream), default, CancellationToken.None) : [];
        return [.. found.Select(static one => new Subscription(one.SubscriptionId, one.GrainId, IsImplicit: true, FilterData: null))];
    }

    /// <summary>Returns a stream's stored subscriptions, and the mod revision of their key if that is known.</summary>
    public async Task<(Subscription[] Found, long Version)> ReadExplicit(
        StreamId stream, Subscription[] known, long knownVersion, CancellationToken cancellationToken)
    {
        if (!_hasExplicit)
        {
            return ([], 0);
        }

        // Most streams have no such state, and the others rarely change it. A read costs much less without its deserialization.
        var grain = GrainId.Create(GrainType, IdSpan.Create(Qualify(stream).ToString()));
        var version = 0L;
        if (_storage is GranaryGrainStorage own)
        {
            version = (await own.Read(own.KeyOf(StateName, grain), cancellationToken))?.ModRevision ?? 0;
            if (version == 0 || version == knownVersion)
            {
                return (version == 0 ? [] : known, version);
            }
        }

        var consumers = ItemsOf(await _read(_storage, grain).WaitAsync(cancellationToken), "Consumers").Cast<PubSubSubscriptionState>();
        var active = consumers.Where(static one => !one.IsFaulted);
        return ([.. active.Select(static one => new Subscription(one.SubscriptionId.Guid, one.Consumer, false, one.FilterData))], version);
    }

    public Task RemoveSubscription(StreamId stream, Guid subscription) =>
        _explicit.UnregisterConsumer(GuidId.GetGuidId(subscription), Qualify(stream), CancellationToken.None);

    /// <summary>Returns the subscriptions that a stream's grain has stored.</summary>
    public async Task<List<(StreamId Stream, Guid Subscription, GrainId Subscriber)>> ConsumersOf(GrainId grain)
    {
        var consumers = ItemsOf(await _read(_storage, grain), "Consumers").Cast<PubSubSubscriptionState>();
        return [.. consumers.Select(static one => (one.Stream.StreamId, one.SubscriptionId.Guid, one.Consumer))];
    }

    /// <summary>Returns the pulling agents of earlier releases that a stream's grain has stored.</summary>
    public async Task<List<(QualifiedStreamId Stream, GrainId Producer)>> ProducersOf(GrainId grain)
    {
        var producers = ItemsOf(await _read(_storage, grain), "Producers");
        return [.. producers.Select(static one => (Field<QualifiedStreamId>(one, "Stream"), Field<GrainId>(one, "Producer")))];
    }

    /// <summary>Orleans deletes a stream's state when it has neither producers nor subscriptions.</summary>
    public Task RemoveProducer(QualifiedStreamId stream, GrainId producer, CancellationToken cancellationToken) =>
        _explicit.UnregisterProducer(stream, producer, cancellationToken);

    private static IEnumerable<object> ItemsOf(object? state, string property) =>
        state is null ? [] : ((IEnumerable)state.GetType().GetProperty(property)!.GetValue(state)!).Cast<object>();

    private static T Field<T>(object owner, string name) => (T)owner.GetType().GetField(name)!.GetValue(owner)!;

    private static async Task<object?> Read<T>(IGrainStorage storage, GrainId grain)
    {
        var state = new GrainState<T>();
        await storage.ReadStateAsync(StateName, grain, state);
        return state.RecordExists ? state.State : null;
    }

    private QualifiedStreamId Qualify(StreamId stream) => new(_provider, stream);
}

internal sealed record Subscription(Guid Id, GrainId Subscriber, bool IsImplicit, string? FilterData);
