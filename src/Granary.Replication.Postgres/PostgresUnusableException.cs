namespace Granary.Replication.Postgres;

/// <summary>The database cannot hold a log as it is configured, or holds a different log. Retrying does not help.</summary>
public sealed class PostgresUnusableException(string message, Exception? inner = null) : Exception(message, inner);
