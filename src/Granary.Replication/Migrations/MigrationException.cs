namespace Granary.Replication.Migrations;

/// <summary>A migration could not start or finish. The old store is intact, and the message says what to do.</summary>
public sealed class MigrationException(string message, Exception? inner = null) : Exception(message, inner);
