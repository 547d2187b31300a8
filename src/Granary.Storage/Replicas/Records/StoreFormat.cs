namespace Granary.Storage.Replicas.Records;

/// <summary>
/// The version of the encoding of a store and of the log records that follow it. It is the first byte of the stored
/// <see cref="ReplicaState"/>.
/// </summary>
public static class StoreFormat
{
    /// <summary>The format of a new store. Changing it requires a step in <c>MigrationSteps</c> for the format it replaces.</summary>
    public const byte Current = 5;

    /// <summary>
    /// <see cref="Current"/> plus range changes and limits. It needs no migration: a store takes this number with the first such record, so
    /// that a release that would ignore them refuses the store.
    /// </summary>
    public const byte Extended = 6;

    /// <summary><see cref="Extended"/> plus lease checkpoints. A release that ignored them would not clear them at a renewal.</summary>
    public const byte LeaseCheckpoints = 7;

    /// <summary>Every format from <see cref="Current"/> to this one opens without a migration.</summary>
    public const byte Newest = LeaseCheckpoints;

    /// <summary>Stored in place of the format while a store is being filled.</summary>
    internal const byte Unfinished = 0;
}
