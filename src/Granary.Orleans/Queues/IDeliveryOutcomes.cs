using Granary.Client;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>Makes the outcomes of a queue's deliveries durable, for each stream in the order of the calls.</summary>
internal interface IDeliveryOutcomes
{
    void AddDeadLetter(KeyValue entry, QueueMessage message, Guid subscription);

    void Delete(StreamId stream, Bytes key);
}
