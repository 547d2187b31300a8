namespace Granary.Orleans;

/// <summary>Options for moving an application's data to Granary, or back.</summary>
public sealed class GranaryMoveOptions
{
    /// <summary>The names of the grain storage providers to move. If it is empty, all are moved, except those in memory.</summary>
    public ICollection<string> Storages { get; } = [];

    /// <summary>
    /// Whether the silo may start while the old silos are running. Its store then has states that become outdated, so it is refused for the
    /// real move and for the way back.
    /// </summary>
    public bool IsRehearsal { get; set; }

    /// <summary>The connection string of another Granary or etcd, in which Granary's providers have kept the data so far.</summary>
    public string? OldStore { get; set; }
}
