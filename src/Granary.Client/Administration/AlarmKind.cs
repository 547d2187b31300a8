namespace Granary.Client;

/// <summary>The type of an alarm.</summary>
public enum AlarmKind
{
    /// <summary>The storage quota or the disk is exhausted. Writes that need space are rejected.</summary>
    NoSpace = 1,

    /// <summary>A member's replica differs from the others. Writes are rejected.</summary>
    Corrupt = 2,
}
