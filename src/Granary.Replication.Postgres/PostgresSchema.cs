using System.Globalization;
using Granary.Replication.Engines;
using Npgsql;

namespace Granary.Replication.Postgres;

/// <summary>Creates the tables, and upgrades older ones.</summary>
internal static class PostgresSchema
{
    // These two are part of the schema: a change needs a new step.
    public const int LogSegments = 8;
    public const int ChunkSegments = 4;

    private const int TimeoutSeconds = 60;

    // An arbitrary advisory lock key that nothing else uses.
    private const long MigrationLock = 0x4772_616E_6172_79;

    // The steps of cluster version 1. Each runs once, in order. The number of steps that have run is the schema version.
    private static readonly string[] Steps =
    [
        """
        CREATE TABLE {0}.log (
            index bigint PRIMARY KEY,
            leader_id bigint NOT NULL,
            record bytea NOT NULL
        );
        ALTER TABLE {0}.log ALTER COLUMN record SET STORAGE EXTERNAL;
        CREATE TABLE {0}.leadership (
            one boolean PRIMARY KEY DEFAULT true CHECK (one),
            term bigint NOT NULL,
            leader_id bigint NOT NULL,
            holder text NOT NULL,
            client_urls text[] NOT NULL,
            beats bigint NOT NULL,
            lease_milliseconds bigint NOT NULL,
            is_released boolean NOT NULL,
            last_index bigint NOT NULL
        ) WITH (fillfactor = 10, autovacuum_vacuum_threshold = 1000, autovacuum_vacuum_scale_factor = 0);
        CREATE TABLE {0}.snapshot (
            index bigint PRIMARY KEY,
            leader_id bigint NOT NULL,
            chunks bigint NOT NULL,
            made_at timestamptz NOT NULL DEFAULT now()
        );
        CREATE TABLE {0}.snapshot_chunk (
            index bigint NOT NULL,
            place bigint NOT NULL,
            bytes bytea NOT NULL,
            PRIMARY KEY (index, place)
        );
        ALTER TABLE {0}.snapshot_chunk ALTER COLUMN bytes SET STORAGE EXTERNAL;
        INSERT INTO {0}.leadership (term, leader_id, holder, client_urls, beats, lease_milliseconds, is_released, last_index) VALUES (0, 0, '', ARRAY[]::text[], 0, 0, true, 0);
        """,
        """
        ALTER TABLE {0}.leadership
            DROP COLUMN client_urls,
            ADD COLUMN member_id bigint NOT NULL DEFAULT 0,
            ADD COLUMN silo text NOT NULL DEFAULT '',
            ADD COLUMN successor bigint NOT NULL DEFAULT 0;
        CREATE TABLE {0}.member (
            id bigint PRIMARY KEY,
            name text NOT NULL UNIQUE,
            peer_urls text[] NOT NULL,
            client_urls text[] NOT NULL,
            silo text NOT NULL,
            process text NOT NULL
        );
        CREATE TABLE {0}.member_certificate (
            name text PRIMARY KEY,
            sha256 text NOT NULL
        );
        CREATE TABLE {0}.silo_table (
            one boolean PRIMARY KEY DEFAULT true CHECK (one),
            cluster text NOT NULL,
            version bigint NOT NULL
        );
        INSERT INTO {0}.silo_table (cluster, version) VALUES (md5(random()::text || clock_timestamp()::text), 0);
        CREATE TABLE {0}.silo (
            address text PRIMARY KEY,
            version bigint NOT NULL,
            entry text NOT NULL,
            alive_at timestamptz NOT NULL
        );
        """,
        """
        ALTER TABLE {0}.member
            ADD COLUMN is_learner boolean NOT NULL DEFAULT false,
            DROP CONSTRAINT member_name_key;
        CREATE UNIQUE INDEX member_name ON {0}.member (name) WHERE name <> '';
        """,
        """
        ALTER TABLE {0}.leadership ADD COLUMN shown_index bigint NOT NULL DEFAULT 0;
        UPDATE {0}.leadership SET shown_index = last_index;
        """,
        """
        CREATE TABLE {0}.writer (
            one boolean PRIMARY KEY DEFAULT true CHECK (one),
            term bigint NOT NULL,
            leader_id bigint NOT NULL,
            member_id bigint NOT NULL,
            silo text NOT NULL
        );
        INSERT INTO {0}.writer (term, leader_id, member_id, silo) SELECT term, leader_id, member_id, silo FROM {0}.leadership;
        ALTER TABLE {0}.leadership DROP COLUMN last_index, ADD COLUMN origin bigint NOT NULL DEFAULT 0;
        """,

        // Running members of version 5 can still read and append. They must not write snapshots, because they then delete rows by ctid, which is
        // ambiguous across segments. Renaming a column makes their first such statement fail. A table in a publication needs a replica identity to be updated.
        $$"""
        ALTER TABLE {0}.version REPLICA IDENTITY FULL;
        ALTER TABLE {0}.snapshot ADD COLUMN segment integer NOT NULL DEFAULT 0;
        ALTER TABLE {0}.snapshot_chunk RENAME COLUMN index TO snapshot;
        {{CreateSegments("log", LogSegments, "index")}}
        {{CreateSegments("snapshot_chunk", ChunkSegments, "snapshot, place")}}
        CREATE TABLE {0}.snapshot_writer (
            one boolean PRIMARY KEY DEFAULT true CHECK (one),
            owner bigint NOT NULL,
            token bigint NOT NULL,
            renewed_at timestamptz NOT NULL
        );
        INSERT INTO {0}.snapshot_writer (owner, token, renewed_at) VALUES (0, 0, now());
        """,
        """
        ALTER TABLE {0}.member ADD COLUMN release text NOT NULL DEFAULT '', ADD COLUMN max_version integer NOT NULL DEFAULT 1;
        ALTER TABLE {0}.version ADD COLUMN cluster_version integer NOT NULL DEFAULT 1;
        """,
    ];

    /// <summary>The steps after those. Each runs when all members support its cluster version, so no member meets a schema that it does not know.</summary>
    internal static List<(int ClusterVersion, string Sql)> LaterSteps { get; } = [];

    /// <summary>Creates or upgrades the tables in one transaction.</summary>
    /// <exception cref="EngineFailedException">
    /// The tables belong to a newer release, they need an upgrade that is held, or the user lacks a privilege.
    /// </exception>
    public static void Ensure(PostgresSession session, PostgresDatabase database, bool holdsUpgrade)
    {
        try
        {
            using var transaction = session.BeginTransaction();
            (session.Sql($"SELECT pg_advisory_xact_lock({MigrationLock})") with { TimeoutSeconds = TimeoutSeconds }).Execute();
            var version = ReadOrCreateVersion(session, database);
            if (version >= Steps.Length)
            {
                ClusterVersion.Require(ReadClusterVersion(session, database));
            }

            if (version > Steps.Length + LaterSteps.Count)
            {
                throw new EngineFailedException(
                    $"the tables in schema {database.SchemaName} have version {version}, but this release supports up to {Steps.Length + LaterSteps.Count}: run the release that wrote them, or a newer one");
            }

            if (holdsUpgrade && version > 0 && version < Steps.Length)
            {
                throw new EngineFailedException(
                    $"the tables in schema {database.SchemaName} need an upgrade that cannot be undone, and --hold-upgrade is set: " +
                    "back up the database, and start without that flag");
            }

            if (version < Steps.Length)
            {
                Upgrade(session, database, version, Steps);
            }

            transaction.Commit();
        }
        catch (PostgresException exception) when (exception.SqlState == PostgresErrorCodes.InsufficientPrivilege)
        {
            throw new EngineFailedException(
                $"{database.Refusal(exception)}. The user needs CREATE on the database, or USAGE and CREATE on an existing schema, and must own the tables in it", exception);
        }
    }

    public static int ReadClusterVersion(PostgresSession session, PostgresDatabase database) => session.Sql($"SELECT cluster_version FROM {database.Schema}.version").Scalar<int>();

    /// <summary>Raises the cluster version as far as all members allow, and upgrades the tables with it. The caller's transaction has locked the members.</summary>
    public static void RaiseClusterVersion(PostgresSession session, PostgresDatabase database, IEnumerable<int> maxVersions)
    {
        var current = ReadClusterVersion(session, database);
        if (ClusterVersion.Raised(current, maxVersions) is var raised && raised > current)
        {
            Upgrade(session, database, ReadOrCreateVersion(session, database), [.. Steps, .. LaterSteps.TakeWhile(step => step.ClusterVersion <= raised).Select(static step => step.Sql)]);
            session.RunScript($"UPDATE {database.Schema}.version SET cluster_version = {raised}");
        }
    }

    private static long ReadOrCreateVersion(PostgresSession session, PostgresDatabase database)
    {
        // CREATE SCHEMA IF NOT EXISTS requires CREATE on the database even if the schema exists.
        if (!session.Sql("SELECT EXISTS (SELECT 1 FROM pg_namespace WHERE nspname = $1)", database.SchemaName).Scalar<bool>())
        {
            session.RunScript($"CREATE SCHEMA {database.Schema}");
        }

        if (session.Sql("SELECT to_regclass($1) IS NULL", $"{database.Schema}.version").Scalar<bool>())
        {
            session.RunScript($"CREATE TABLE {database.Schema}.version (version bigint NOT NULL); INSERT INTO {database.Schema}.version VALUES (0)");
        }

        return session.Sql($"SELECT version::bigint FROM {database.Schema}.version").Scalar<long>();
    }

    private static void Upgrade(PostgresSession session, PostgresDatabase database, long version, string[] steps)
    {
        // A running member of schema version 5 holds this lock while it writes a snapshot and deletes records.
        (session.Sql("SELECT pg_advisory_xact_lock(hashtextextended($1, 0))", $"{database.SchemaName}.snapshot") with { TimeoutSeconds = TimeoutSeconds }).Execute();
        foreach (var step in steps.Skip((int)version))
        {
            session.RunScript(string.Format(CultureInfo.InvariantCulture, step, database.Schema), TimeoutSeconds);
        }

        session.RunScript($"UPDATE {database.Schema}.version SET version = {steps.Length}");
    }

    private static string CreateSegments(string table, int count, string key) => string.Concat(
        Enumerable.Range(1, count - 1).Select(segment => $"CREATE TABLE {{0}}.{table}_{segment} (PRIMARY KEY ({key})) INHERITS ({{0}}.{table});"));
}
