using Orleans.Runtime;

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

    /// <summary>
    /// Raise it to start over after a rollback, a rehearsal or a move back. The next start then deletes the states and reminders
    /// of the earlier attempt from Granary. Each number acts at most once, so it can stay. The default is 1.
    /// </summary>
    public int Attempt { get; set; } = 1;

    /// <summary>
    /// What the move may give up. A refusal or a report names the entry that overrides it. <c>states/PREFIX</c> leaves behind the states
    /// that cannot move, if their keys in the report have that prefix.
    /// </summary>
    public ICollection<string> Abandoned { get; } = [];

    /// <summary>
    /// Returns the grain of an old state whose key does not show it, or null to leave it. It gets the likely grains, and may return one
    /// of them with another spelling of its key: ADO.NET stores the string keys <c>42</c> and <c>0042</c> alike.
    /// </summary>
    public Func<IReadOnlyList<GrainId>, GrainId?>? ChooseGrain { get; set; }

    internal static string RemedyOf(string entry) => $"add \"{entry}\" to {nameof(GranaryMoveOptions)}.{nameof(Abandoned)}";

    internal bool AbandonsState(string key) => Abandoned.Any(entry =>
        entry.StartsWith("states/", StringComparison.Ordinal) && key.AsSpan().StartsWith(entry.AsSpan("states/".Length)));
}
