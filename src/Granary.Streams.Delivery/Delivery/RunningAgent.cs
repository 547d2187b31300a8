namespace Granary.Streams.Delivery;

/// <summary>Holds the agent of an application's silo, which is replaced when its store restarts or is reset.</summary>
internal sealed class RunningAgent
{
    /// <summary>Null while that silo is not active.</summary>
    public DeliveryAgent? Agent { get; set; }
}
