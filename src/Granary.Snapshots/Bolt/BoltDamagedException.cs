namespace Granary.Snapshots.Bolt;

/// <summary>A bbolt database is malformed. Nothing was changed.</summary>
public sealed class BoltDamagedException(string file, long offset, string damage)
    : Exception($"{file} at offset {offset}: {damage}")
{
    /// <summary>The file in which the damage was found.</summary>
    public string File { get; } = file;

    /// <summary>The offset of the malformed page or element.</summary>
    public long Offset { get; } = offset;
}
