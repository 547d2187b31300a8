using System.Net.Sockets;
using Npgsql;

namespace Granary.Replication.Postgres;

/// <summary>Decides which failures of the database a retry can cure.</summary>
public static class PostgresErrors
{
    private const string DatabaseDropped = "57P04";
    private const string IdleInTransactionTimeout = "25P03";
    private const string TransactionTimeout = "25P04";

    // PgBouncer reports everything as 08P01, and Npgsql has no code for its own refusals, so only the text identifies a wrong configuration.
    private static readonly string[] Misconfigurations =
    [
        "authentication failed", "no such database", "no such user", "unsupported startup parameter", "SSL required", "not allowed in statement pooling",
        "No password has been provided", "No SSL enabled connection",
    ];

    /// <summary>Whether the database is unreachable, overloaded, starting, stopping or failing over.</summary>
    public static bool IsTransient(Exception exception) => exception switch
    {
        // As a fatal error, this means that the database does not allow connections at the moment.
        PostgresException { SqlState: PostgresErrorCodes.ObjectNotInPrerequisiteState } postgres => postgres.InvariantSeverity == "FATAL",
        PostgresException { SqlState: DatabaseDropped } => false,
        PostgresException { SqlState: PostgresErrorCodes.ProtocolViolation } => !IsMisconfiguration(exception),
        PostgresException postgres => postgres.IsTransient
            || postgres.SqlState is PostgresErrorCodes.ReadOnlySqlTransaction or IdleInTransactionTimeout or TransactionTimeout or ['5', '7', ..] or ['0', '8', ..],
        NpgsqlException => !IsMisconfiguration(exception),
        TimeoutException or SocketException => true,
        _ => false,
    };

    /// <summary>The cause of a failure in one line, without the details that the server adds, which may quote stored data.</summary>
    public static string Describe(Exception exception) =>
        exception.GetBaseException() is PostgresException postgres ? $"{postgres.MessageText} (SQLSTATE {postgres.SqlState})" : exception.GetBaseException().Message;

    private static bool IsMisconfiguration(Exception exception) => Misconfigurations.Any(text => exception.Message.Contains(text, StringComparison.Ordinal));
}
