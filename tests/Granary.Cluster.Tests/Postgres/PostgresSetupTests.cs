using System.Globalization;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>Databases as their administrators set them up.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Postgres)]
public sealed class PostgresSetupTests : PostgresTest
{
    [Fact]
    public async Task A_uri_a_libpq_string_and_the_variables_name_the_same_database()
    {
        await Database.RequirePassword("app", "se@cret w/ord", Cancellation);
        Server[] servers =
        [
            Over($"postgresql://app:se%40cret%20w/ord@127.0.0.1:{Database.Port}/postgres?sslmode=disable"),
            Over($"host=127.0.0.1 port={Database.Port} dbname=postgres user=app password='se@cret w/ord'"),
            Over("sslmode=prefer"),
        ];
        foreach (var (name, value) in new[] { ("PGHOST", "127.0.0.1"), ("PGPORT", $"{Database.Port}"), ("PGDATABASE", "postgres"), ("PGUSER", "app"), ("PGPASSWORD", "se@cret w/ord") })
        {
            servers[2].Variables[name] = value;
        }

        foreach (var (number, server) in servers.Index())
        {
            await server.StartAgain(Cancellation);
            Assert.Equal(number + 2, await Put(server, "a", "1"));
            Assert.DoesNotContain("cret", server.Log, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_schema_of_any_name_that_an_administrator_created_is_used_without_further_privileges()
    {
        const string Schema = "Order; \"$1 @a {0}'";
        var quoted = $"\"{Schema.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
        await Database.Execute("CREATE ROLE app LOGIN", Cancellation);
        var server = Over($"{Database.ConnectionString()};Username=app", $"--postgres-schema={Schema}", "--postgres-snapshot-bytes=100000");
        Assert.Contains(
            "USAGE and CREATE on an existing schema", (await server.StartExpectingRefusal(Cancellation)).Said, StringComparison.Ordinal);

        await Database.Execute($"CREATE SCHEMA {quoted}; GRANT USAGE, CREATE ON SCHEMA {quoted} TO app", Cancellation);
        await server.StartAgain(Cancellation);
        while (await Scalar($"SELECT min(index) FROM {quoted}.log") == 1)
        {
            await Put(server, "a", new string('v', 50_000));
        }

        Assert.DoesNotContain("failed", server.Log.Split("ready to serve")[^1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Members_start_and_restart_under_a_publication_of_all_tables()
    {
        await Database.Execute("CREATE PUBLICATION everything FOR ALL TABLES", Cancellation);
        var server = await Leader("--postgres-snapshot-bytes=100000");
        while (await Scalar("SELECT min(index) FROM granary.log") == 1)
        {
            await Put(server, "a", new string('v', 50_000));
        }

        await server.Stop(Cancellation);
        await server.StartAgain(Cancellation);

        // A permanent error ends the server with its cause.
        await Database.Execute("ALTER TABLE granary.leadership REPLICA IDENTITY NOTHING", Cancellation);
        Assert.Equal(CannotWrite, await server.Ended("its heartbeats fail", Cancellation));
        Assert.Contains("does not have a replica identity", server.Log.Split('\n')[^1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Synchronous_commit_is_turned_on_and_each_other_check_can_be_waived_alone()
    {
        await Database.Kill(Cancellation);
        await Database.StartAgain(Cancellation, "-c", "fsync=off", "-c", "synchronous_commit=local");
        var refusal = await NotStarted(null, "--postgres-allow-loss=full_page_writes").StartExpectingRefusal(Cancellation);
        Assert.Equal(1, refusal.ExitCode);
        Assert.Contains("--postgres-allow-loss=fsync", refusal.Said, StringComparison.Ordinal);

        var server = await Leader("--postgres-allow-loss=fsync");
        await RecordSynchronousCommit();
        await Put(server, "a", "1");
        Assert.Equal("on", await Database.Execute("SELECT string_agg(DISTINCT setting, ',') FROM appends", Cancellation));
    }

    [Fact]
    public async Task The_size_of_the_database_is_bounded_without_vacuum_and_during_a_long_transaction()
    {
        const int Interval = 4 << 20;
        await Database.Kill(Cancellation);
        await Database.StartAgain(Cancellation, "-c", "autovacuum=off");
        await using var idle = new Npgsql.NpgsqlConnection($"{Database.ConnectionString()};Pooling=false;GSS Encryption Mode=Disable");
        await idle.OpenAsync(Cancellation);
        await using var transaction = new Npgsql.NpgsqlCommand("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT txid_current()", idle);
        await transaction.ExecuteNonQueryAsync(Cancellation);

        // Its memtables count as the size of the store, from which the snapshot interval follows.
        var server = await Leader($"--postgres-snapshot-bytes={Interval}", "--store-memory-bytes=12MiB");
        var value = new string('v', Interval / 16);
        for (var round = 0; round < 24; round++)
        {
            var snapshot = await Scalar("SELECT coalesce(max(index), 0) FROM granary.snapshot");
            await Eventually.Holds(
                "there is another snapshot",
                async () =>
                {
                    if (await Scalar($"SELECT coalesce(sum(length(record)), 0)::bigint FROM granary.log WHERE index > {snapshot}") < 2 * Interval)
                    {
                        await new KV.KVClient(server.Channel).CompactAsync(
                            new CompactionRequest { Revision = await Put(server, "a", value), Physical = true },
                            cancellationToken: Cancellation);
                    }

                    return await Scalar("SELECT coalesce(max(index), 0) FROM granary.snapshot") > snapshot;
                },
                Generous,
                Cancellation);
        }

        // At least 24 intervals were written.
        var bytes = await Scalar("SELECT sum(pg_total_relation_size(oid))::bigint FROM pg_class WHERE relkind = 'r' AND relnamespace = 'granary'::regnamespace");
        Assert.True(bytes < 8 * Interval, bytes.ToString(CultureInfo.InvariantCulture));
    }

    [Fact]
    public async Task A_dump_does_not_block_writes_and_space_is_reclaimed_after_it()
    {
        var server = await Leader("--postgres-snapshot-bytes=100000");
        var value = new string('v', 50_000);
        await using (var dump = new Npgsql.NpgsqlConnection($"{Database.ConnectionString()};Pooling=false;GSS Encryption Mode=Disable"))
        {
            await dump.OpenAsync(Cancellation);
            await using var locks = new Npgsql.NpgsqlCommand("BEGIN; LOCK TABLE granary.log, granary.snapshot_chunk IN ACCESS SHARE MODE", dump);
            await locks.ExecuteNonQueryAsync(Cancellation);
            while (server.Log.Split("Wrote a base snapshot").Length <= 3)
            {
                await Put(server, "a", value);
            }

            Assert.Equal(1, await Scalar("SELECT min(index) FROM granary.log"));
        }

        await Eventually.Holds(
            "old records are gone", async () => await Scalar("SELECT min(index) FROM granary.log") > 1, Generous, Cancellation);
    }
}
