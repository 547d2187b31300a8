using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Streams.Subscribers;

/// <summary>Provides the streams of keys and prefixes to a client. A silo extends it for its grains.</summary>
internal class KeyStreamProvider(IServiceProvider services) : IStreamProvider
{
    public string Name => CommitStream.ProviderName;

    public bool IsRewindable => true;

    protected IServiceProvider Services => services;

    public static ArgumentException NotOfType<T>() => new($"The stream's items are not of type {typeof(T)}. Use {typeof(Commit)}.");

    public IAsyncStream<T> GetStream<T>(StreamId streamId)
    {
        if (!HasStream(streamId))
        {
            throw new ArgumentException(
                $"There is no stream {streamId}. Use CommitStream.OfKey or CommitStream.OfPrefix.", nameof(streamId));
        }

        return new KeyStream(this, streamId) as IAsyncStream<T> ?? throw NotOfType<T>();
    }

    /// <summary>Returns the owner of the caller's subscriptions.</summary>
    public virtual ISubscriber CurrentSubscriber(StreamId stream) => services.GetRequiredService<ClientSubscriber>();

    protected virtual bool HasStream(StreamId stream) => CommitStream.IsKeyStream(stream);
}
