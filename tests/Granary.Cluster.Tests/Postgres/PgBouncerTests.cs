using Npgsql;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>A cluster behind PgBouncer works in both pool modes, and leaves nothing in the sessions that other clients share.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.PgBouncer, Need.Postgres)]
public sealed class PgBouncerTests : PostgresTest
{
    [Theory]
    [InlineData("session", 100)]
    [InlineData("transaction", 2)]
    public async Task Members_write_snapshot_join_and_fail_over(string mode, int backends)
    {
        await Database.Execute(
            "ALTER ROLE granary SET statement_timeout = '77s'; ALTER ROLE granary SET synchronous_commit = off", Cancellation);
        var port = LoopbackPorts.Take();
        var directory = Directory.CreateTempSubdirectory("granary-pgbouncer-").FullName;
        await File.WriteAllTextAsync(
            Path.Combine(directory, "pgbouncer.ini"),
            $"""
            [databases]
            postgres = host=127.0.0.1 port={Database.Port} user=granary
            [pgbouncer]
            listen_addr = 127.0.0.1
            listen_port = {port}
            unix_socket_dir =
            auth_type = any
            pool_mode = {mode}
            default_pool_size = {backends}
            server_round_robin = 1
            """,
            Cancellation);
        await Unprivileged.Own(directory, Cancellation);
        await using var pooler = new Daemon(
            Unprivileged.Start(Needs.Use(Need.PgBouncer), [Path.Combine(directory, "pgbouncer.ini")]));

        const string Flag = "--postgres-snapshot-bytes=500000";
        var first = await Leader(port, Flag);
        await RecordSynchronousCommit();
        var second = await Leader(port, Flag);
        var value = new string('v', 100_000);
        for (var i = 0; await Scalar("SELECT min(index) FROM granary.log") == 1; i++)
        {
            await Put(i % 2 == 0 ? first : second, $"k{i % 7}", value);
        }

        await new Protos.Cluster.ClusterClient(second.Channel)
            .MemberAddAsync(new MemberAddRequest { PeerURLs = { "http://127.0.0.1:1" } }, cancellationToken: Cancellation);
        await second.Stop(Cancellation);
        await first.Kill(Cancellation);
        var third = await Leader(port, Flag);
        await Put(third, "a", "1");
        Assert.Equal(value, (await Get(third, "k0"))!.Value.ToStringUtf8());

        Assert.Equal("on", await Database.Execute("SELECT string_agg(DISTINCT setting, ',') FROM appends", Cancellation));
        Assert.Equal(0, await Scalar("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"));
        for (var i = 0; i < 10; i++)
        {
            await using var other = new NpgsqlConnection($"{Database.ConnectionString(port)};Pooling=false;GSS Encryption Mode=Disable");
            await other.OpenAsync(Cancellation);
            await using var settings = new NpgsqlCommand(
                "SELECT concat_ws(' ', current_setting('statement_timeout'), current_setting('synchronous_commit'), current_setting('enable_seqscan'), count(*)) FROM pg_prepared_statements", other);
            Assert.Equal("77s off on 0", await settings.ExecuteScalarAsync(Cancellation));
        }

        Directory.Delete(directory, recursive: true);
    }
}
