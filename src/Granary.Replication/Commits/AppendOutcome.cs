namespace Granary.Replication.Commits;

/// <summary>The outcome of a batch that did not fail with an error.</summary>
public enum AppendOutcome
{
    /// <summary>Durable and applied.</summary>
    Committed,

    /// <summary>The batch conflicts: state that it depends on has changed. None of it is in the log, and it must be re-evaluated.</summary>
    Conflict,
}
