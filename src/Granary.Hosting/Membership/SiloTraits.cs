namespace Granary.Hosting.Membership;

/// <summary>What a silo hosts. The values are stored in the membership table, so they never change.</summary>
[Flags]
internal enum SiloTraits
{
    None = 0,

    /// <summary>Its replica grain reports the member's phase. Every silo that publishes its traits has this one.</summary>
    ReportsPhase = 1,

    /// <summary>It runs an application's grains too, which only releases up to 0.2.0-alpha.0.1373 do. They also use the value 4.</summary>
    Application = 2,

    /// <summary>Its process has an application on another silo, which needs the store until it has stopped.</summary>
    OuterApplication = 8,
}
