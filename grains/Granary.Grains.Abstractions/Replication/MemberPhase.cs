namespace Granary.Grains.Replication;

/// <summary>How far a member's stop has progressed. The values are a wire format between releases.</summary>
[GenerateSerializer, Alias("Granary.MemberPhase")]
public enum MemberPhase
{
    /// <summary>The member does not respond.</summary>
    Down = 0,

    Running = 1,

    /// <summary>Its application is stopping, and still needs the store.</summary>
    Draining = 2,

    /// <summary>It is stopping, and stays only for other members.</summary>
    Leaving = 3,
}
