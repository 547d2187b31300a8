using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>The subscriptions of one grain or one client.</summary>
internal interface ISubscriber
{
    /// <summary>Identifies the subscriber in its handles.</summary>
    string Name { get; }

    /// <summary>Subscribes from a revision, or from the next commit, and returns the subscription's ID.</summary>
    Task<Guid> Subscribe(StreamId stream, CommitHandler handler, long? from);

    /// <summary>Replaces the handler, and the position if one is given. Returns false if the subscription does not exist.</summary>
    Task<bool> Resume(StreamId stream, Guid id, CommitHandler handler, long? from);

    Task Unsubscribe(StreamId stream, Guid id);

    Task<IEnumerable<Guid>> List(StreamId stream);
}
