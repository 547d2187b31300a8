namespace Granary.Streams.Delivery;

/// <summary>Gives the store's silo the agent that delivers its replica's changes on an application's separate silo.</summary>
internal sealed class RunningAgent
{
    /// <summary>Null while that silo is not active.</summary>
    public DeliveryAgent? Agent { get; set; }
}
