using Google.Protobuf;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>
/// A cluster that starts from a restored snapshot: the first member starts on the restored directory, and the others on empty ones.
/// </summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class PostgresRestoreTests : PostgresTest
{
    // So that filling the database takes long enough to be interrupted.
    private const int Values = 60;

    private static readonly string Value = Convert.ToBase64String(System.Security.Cryptography.RandomNumberGenerator.GetBytes(700_000));

    [Fact]
    public async Task All_have_what_was_restored_with_its_revisions_leases_and_users_though_the_first_is_killed_meanwhile()
    {
        var snapshot = await Snapshot();
        var first = await Restored(snapshot);
        for (var kill = 0; kill < 3; kill++)
        {
            var starting = first.StartExpectingRefusal(Stop);
            var chunks = kill * 3;
            await Eventually.Holds(
                "it fills the database",
                async () => await Database.Execute("SELECT to_regclass('granary.snapshot_chunk')::text", Stop) is string
                    && (long)(await Database.Execute("SELECT count(*) FROM granary.snapshot_chunk", Stop))! > chunks,
                Generous,
                Stop);
            using var process = System.Diagnostics.Process.GetProcessById(first.ProcessId);
            process.Kill();
            await starting;
        }

        await first.StartAgain(Stop);
        File.Delete(snapshot);
        var second = await Follower();
        var headers = await LogInAsRoot(second, "secret");
        var kv = new KV.KVClient(second.Channel);
        var all = await kv.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFromUtf8("l") }, headers, cancellationToken: Stop);
        Assert.Equal((Values, Values + 1), ((int)all.Count, (int)all.Header.Revision));
        Assert.All(all.Kvs, static pair => Assert.Equal(Value, pair.Value.ToStringUtf8()));
        var lease = await new Protos.Lease.LeaseClient(second.Channel).LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = 7, Keys = true }, headers, cancellationToken: Stop);
        Assert.Equal((1000, "k0"), ((int)lease.GrantedTTL, Assert.Single(lease.Keys).ToStringUtf8()));

        // The first member is now an ordinary replica, like the others.
        await first.Kill(Stop);
        await Eventually.Holds("the other one leads", () => Database.IsLedBy(second, Stop), Generous, Stop);
        Assert.Equal(Values + 2, (await kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("new") }, headers, cancellationToken: Stop)).Header.Revision);
        await first.StartAgain(Stop);
        headers = await LogInAsRoot(first, "secret");
        Assert.Equal(1, (await new KV.KVClient(first.Channel).RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("new") }, headers, cancellationToken: Stop)).Count);
    }

    [Fact]
    public async Task A_log_that_has_begun_takes_no_other_beginning()
    {
        var embedded = await Server.Start(Product.Granary, Stop);
        await using var one = embedded;
        await Put(embedded, "a", "1");
        var snapshot = Path.Combine(embedded.Home, "snapshot.db");
        Assert.Equal(0, (await Tool.Etcdctl(embedded, Stop, "snapshot", "save", snapshot)).ExitCode);
        var (first, second) = (await Restored(snapshot), await Restored(snapshot));
        await first.StartAgain(Stop);
        var refusal = await second.StartExpectingRefusal(Stop);
        Assert.Equal(1, refusal.ExitCode);
        Assert.Contains("was started without it", refusal.Said, StringComparison.Ordinal);
        Assert.Equal("1", (await Get(first, "a"))!.Value.ToStringUtf8());
    }

    /// <summary>Returns a snapshot of a server with users, a lease and a few megabytes of data.</summary>
    private static async Task<string> Snapshot()
    {
        await using var server = await Server.Start(Product.Granary, Stop);
        await new Protos.Lease.LeaseClient(server.Channel).LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 1000 }, cancellationToken: Stop);
        for (var i = 0; i < Values; i++)
        {
            await new KV.KVClient(server.Channel).PutAsync(
                new PutRequest { Key = ByteString.CopyFromUtf8($"k{i}"), Value = ByteString.CopyFromUtf8(Value), Lease = i == 0 ? 7 : 0 }, cancellationToken: Stop);
        }

        var auth = new Protos.Auth.AuthClient(server.Channel);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "secret" }, cancellationToken: Stop);
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" }, cancellationToken: Stop);
        await auth.AuthEnableAsync(new AuthEnableRequest(), cancellationToken: Stop);
        var file = Path.GetTempFileName();
        Assert.Equal(0, (await Tool.Etcdctl(server, Stop, "--user", "root:secret", "snapshot", "save", file)).ExitCode);
        return file;
    }

    private async Task<Server> Restored(string snapshot)
    {
        var server = NotStarted(null);
        Assert.Equal(0, (await Tool.Granary(Stop, "snapshot", "restore", snapshot, "--data-dir", server.DataDirectory)).ExitCode);
        return server;
    }
}
