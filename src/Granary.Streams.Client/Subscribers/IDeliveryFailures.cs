using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>An optional service that learns of a subscriber's exception, which no call filter sees because it becomes a result.</summary>
internal interface IDeliveryFailures
{
    /// <summary>Runs in the grain's turn and in the flow of the delivery, before that is repeated.</summary>
    void Report(IGrainContext grain, Exception failure);
}
