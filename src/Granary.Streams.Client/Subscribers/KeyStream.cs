using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Streams;

namespace Granary.Streams.Subscribers;

/// <summary>The read-only stream of a key, a prefix or the watched keys. Like any stream, it can be passed to other grains.</summary>
[GenerateSerializer, Immutable, Alias("Granary.KeyStream"), SerializationCallbacks(typeof(OnDeserializedCallbacks))]
internal sealed class KeyStream : IAsyncStream<Commit>, IOnDeserialized
{
    // Null in a process that has received the stream but lacks the provider.
    [NonSerialized]
    private KeyStreamProvider? _provider;

    public KeyStream(KeyStreamProvider provider, StreamId id) => (_provider, StreamId) = (provider, id);

    [Id(0)]
    public StreamId StreamId { get; private set; }

    public bool IsRewindable => true;

    public string ProviderName => CommitStream.ProviderName;

    /// <summary>Returns the first revision that a token asks for, or null if there is no token.</summary>
    public static long? RevisionOf(StreamSequenceToken? token) => token switch
    {
        null => null,
        RevisionToken => Math.Max(1, token.SequenceNumber),
        _ => throw new ArgumentException($"{token.GetType()} is a token of another provider. Use a RevisionToken.", nameof(token)),
    };

    public ISubscriber CurrentSubscriber() => _provider?.CurrentSubscriber(StreamId)
        ?? throw new InvalidOperationException("This client has no Granary stream provider. Call AddGranaryStreams() on its builder.");

    public Task<StreamSubscriptionHandle<Commit>> SubscribeAsync(IAsyncObserver<Commit> observer) => SubscribeAsync(observer, null);

    public Task<StreamSubscriptionHandle<Commit>> SubscribeAsync(
        IAsyncObserver<Commit> observer, StreamSequenceToken? token, string? filterData = null) => filterData is null
        ? Subscribe(new CommitHandler(observer), token)
        : throw new NotSupportedException("Granary's streams have no filters. Subscribe to a longer prefix, or filter in the handler.");

    public Task<StreamSubscriptionHandle<Commit>> SubscribeAsync(IAsyncBatchObserver<Commit> observer) => SubscribeAsync(observer, null);

    public Task<StreamSubscriptionHandle<Commit>> SubscribeAsync(IAsyncBatchObserver<Commit> observer, StreamSequenceToken? token) =>
        Subscribe(new CommitHandler(observer), token);

    public async Task<IList<StreamSubscriptionHandle<Commit>>> GetAllSubscriptionHandles()
    {
        var subscriber = CurrentSubscriber();
        return [.. (await subscriber.List(StreamId)).Select(id => new KeyStreamHandle(this, id, subscriber.Name))];
    }

    public Task OnNextAsync(Commit item, StreamSequenceToken? token = null) => throw ReadOnly();

    public Task OnNextBatchAsync(IEnumerable<Commit> batch, StreamSequenceToken? token = null) => throw ReadOnly();

    public Task OnCompletedAsync() => throw ReadOnly();

    public Task OnErrorAsync(Exception ex) => throw ReadOnly();

    public int CompareTo(IAsyncStream<Commit>? other) => other is KeyStream ? StreamId.CompareTo(other.StreamId) : 1;

    public bool Equals(IAsyncStream<Commit>? other) => other is KeyStream && StreamId == other.StreamId;

    public override bool Equals(object? obj) => Equals(obj as KeyStream);

    public override int GetHashCode() => StreamId.GetHashCode();

    public override string ToString() => StreamId.ToString();

    void IOnDeserialized.OnDeserialized(DeserializationContext context) =>
        _provider = context.ServiceProvider.GetService<KeyStreamProvider>();

    private async Task<StreamSubscriptionHandle<Commit>> Subscribe(CommitHandler handler, StreamSequenceToken? token)
    {
        var subscriber = CurrentSubscriber();
        return new KeyStreamHandle(this, await subscriber.Subscribe(StreamId, handler, RevisionOf(token)), subscriber.Name);
    }

    private static InvalidOperationException ReadOnly() => new("Granary's streams are read-only. To publish an event, write a key.");
}
