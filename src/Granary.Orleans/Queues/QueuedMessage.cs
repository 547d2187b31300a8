using Granary.Client;
using Orleans.Providers.Streams.Common;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>A message that a silo has read from its queue.</summary>
/// <param name="Stream">The stream to which it was published.</param>
/// <param name="Token">Its entry's revision, and the position of its first item there.</param>
/// <param name="Stored">Its items.</param>
/// <param name="EntryKey">The key of its entry.</param>
/// <param name="EndsEntry">Whether it is the last message of its entry.</param>
/// <param name="Addressee">For a dead letter that is delivered again, its subscription.</param>
internal sealed record QueuedMessage(
    StreamId Stream, EventSequenceTokenV2 Token, StoredMessage Stored, Bytes EntryKey, bool EndsEntry, Guid? Addressee)
{
    /// <summary>What it counts for in the backlog. The last message of an entry stands for the whole entry.</summary>
    public long BacklogBytes { get; } = EndsEntry ? Charge.Of(EntryKey).Bytes : 0;
}
