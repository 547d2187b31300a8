using System.Data;
using Granary.Replication.Engines;
using Npgsql;
using NpgsqlTypes;

namespace Granary.Replication.Postgres;

/// <summary>One SQL statement of a session. Each method runs it in one round trip and throws <see cref="NpgsqlException"/> if it fails.</summary>
public readonly record struct PostgresStatement(PostgresSession Session, string Sql, object[] Values)
{
    public int TimeoutSeconds { get; init; } = PostgresDatabase.CommandTimeoutSeconds;

    /// <summary>Whether the statement runs often enough to be prepared where the connection allows it.</summary>
    public bool IsFrequent { get; init; }

    /// <summary>A token that cancels the statement on the server.</summary>
    public CancellationToken Cancellation { get; init; }

    /// <summary>Returns the number of rows that the statement changed.</summary>
    public int Execute()
    {
        using var batch = new NpgsqlBatch(Session.Connection);
        Send(batch, CommandBehavior.Default).Dispose();
        return batch.BatchCommands[^1].RecordsAffected;
    }

    /// <summary>As <see cref="Execute"/>, for a change that counts only if it is durable.</summary>
    public int ExecuteDurably() => Session.Durably(TimeoutSeconds, Execute);

    /// <summary>Returns the first column of the only row.</summary>
    /// <exception cref="EngineFailedException">There is no row.</exception>
    public T Scalar<T>() =>
        Rows(static row => row.GetFieldValue<T>(0)) is [var value] ? value : throw new EngineFailedException("a row of Granary's tables is missing: restore the schema from a backup");

    public List<T> Rows<T>(Func<NpgsqlDataReader, T> read) => [.. Enumerate(read, CommandBehavior.Default)];

    /// <summary>Returns the rows as they arrive, without buffering them. Columns must be read in order.</summary>
    public IEnumerable<T> Stream<T>(Func<NpgsqlDataReader, T> read) => Enumerate(read, CommandBehavior.SequentialAccess);

    private IEnumerable<T> Enumerate<T>(Func<NpgsqlDataReader, T> read, CommandBehavior behavior)
    {
        using var batch = new NpgsqlBatch(Session.Connection);
        using var reader = Send(batch, behavior);
        if (Session.Preamble is not null)
        {
            reader.NextResult();
        }

        while (reader.Read())
        {
            yield return read(reader);
        }

        // An error of the commit arrives after the last row.
        reader.NextResult();
    }

    private NpgsqlDataReader Send(NpgsqlBatch batch, CommandBehavior behavior)
    {
        Cancellation.ThrowIfCancellationRequested();
        batch.Timeout = TimeoutSeconds;
        if (Session.Preamble is { } preamble)
        {
            batch.BatchCommands.Add(new NpgsqlBatchCommand(preamble));
        }

        var command = new NpgsqlBatchCommand(Sql);
        foreach (var value in Values)
        {
            var parameter = command.Parameters.Add(new NpgsqlParameter { Value = value });
            if (value is byte[][])
            {
                parameter.NpgsqlDbType = NpgsqlDbType.Array | NpgsqlDbType.Bytea;
            }
        }

        batch.BatchCommands.Add(command);
        try
        {
            if (IsFrequent && Session.Preamble is null)
            {
                batch.Prepare();
            }

            return Cancellation.CanBeCanceled ? batch.ExecuteReaderAsync(behavior, Cancellation).GetAwaiter().GetResult() : batch.ExecuteReader(behavior);
        }
        catch (InvalidOperationException) when (Session.IsBroken)
        {
            throw new NpgsqlException("the connection was lost");
        }
    }
}
