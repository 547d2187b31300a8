namespace Granary.Storage.Replicas.Outcomes;

/// <summary>What the log says about a write in flight.</summary>
public enum WriteOutcome
{
    /// <summary>It may still be applied.</summary>
    Pending,

    Applied,

    /// <summary>It has changed nothing and never will, so it can be sent again.</summary>
    Dropped,

    /// <summary>A snapshot has replaced records that may have contained it.</summary>
    Unknown,
}
