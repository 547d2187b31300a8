using Google.Protobuf;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>
/// A cluster that starts from a restored snapshot: the first member starts on the restored directory, and the others on empty ones.
/// </summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Etcd, Need.Postgres)]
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
            var starting = first.StartExpectingRefusal(Cancellation);
            var chunks = kill * 3;
            await Eventually.Holds(
                "it fills the database",
                async () => await Database.Execute("SELECT to_regclass('granary.snapshot_chunk')::text", Cancellation) is string
                    && (long)(await Database.Execute("SELECT count(*) FROM granary.snapshot_chunk", Cancellation))! > chunks,
                Generous,
                Cancellation);
            using var process = System.Diagnostics.Process.GetProcessById(first.ProcessId);
            process.Kill();
            await starting;
        }

        await first.StartAgain(Cancellation);
        File.Delete(snapshot);
        var second = await Follower();
        var headers = await LogInAsRoot(second, "secret");
        var kv = new KV.KVClient(second.Channel);
        var all = await kv.RangeAsync(
            new RangeRequest { Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFromUtf8("l") },
            headers,
            cancellationToken: Cancellation);
        Assert.Equal((Values, Values + 1), ((int)all.Count, (int)all.Header.Revision));
        Assert.All(all.Kvs, static pair => Assert.Equal(Value, pair.Value.ToStringUtf8()));
        var lease = await new Protos.Lease.LeaseClient(second.Channel)
            .LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = 7, Keys = true }, headers, cancellationToken: Cancellation);
        Assert.Equal((1000, "k0"), ((int)lease.GrantedTTL, Assert.Single(lease.Keys).ToStringUtf8()));

        // The first member is now an ordinary replica, like the others.
        await first.Kill(Cancellation);
        await Eventually.Holds("the other one leads", () => Database.IsLedBy(second, Cancellation), Generous, Cancellation);
        Assert.Equal(
            Values + 2,
            (await kv.PutAsync(
                new PutRequest { Key = ByteString.CopyFromUtf8("new") }, headers, cancellationToken: Cancellation)).Header.Revision);
        await first.StartAgain(Cancellation);
        headers = await LogInAsRoot(first, "secret");
        Assert.Equal(
            1,
            (await new KV.KVClient(first.Channel).RangeAsync(
                new RangeRequest { Key = ByteString.CopyFromUtf8("new") }, headers, cancellationToken: Cancellation)).Count);
    }

    [Fact]
    public async Task A_log_with_records_accepts_no_other_starting_point()
    {
        var embedded = await Server.Start(Product.Granary, Cancellation);
        await using var one = embedded;
        await Put(embedded, "a", "1");
        var snapshot = Path.Combine(embedded.Home, "snapshot.db");
        Assert.Equal(0, (await Tool.Etcdctl(embedded, Cancellation, "snapshot", "save", snapshot)).ExitCode);
        var (first, second) = (await Restored(snapshot), await Restored(snapshot));
        await first.StartAgain(Cancellation);
        var refusal = await second.StartExpectingRefusal(Cancellation);
        Assert.Equal(1, refusal.ExitCode);
        Assert.Contains("was started without it", refusal.Said, StringComparison.Ordinal);
        Assert.Equal("1", (await Get(first, "a"))!.Value.ToStringUtf8());
    }

    /// <summary>Returns a snapshot of a server with users, a lease and a few megabytes of data.</summary>
    private static async Task<string> Snapshot()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation);
        await new Protos.Lease.LeaseClient(server.Channel)
            .LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 1000 }, cancellationToken: Cancellation);
        for (var i = 0; i < Values; i++)
        {
            await new KV.KVClient(server.Channel).PutAsync(
                new PutRequest { Key = ByteString.CopyFromUtf8($"k{i}"), Value = ByteString.CopyFromUtf8(Value), Lease = i == 0 ? 7 : 0 },
                cancellationToken: Cancellation);
        }

        var auth = new Protos.Auth.AuthClient(server.Channel);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "secret" }, cancellationToken: Cancellation);
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" }, cancellationToken: Cancellation);
        await auth.AuthEnableAsync(new AuthEnableRequest(), cancellationToken: Cancellation);
        var file = Path.GetTempFileName();
        Assert.Equal(0, (await Tool.Etcdctl(server, Cancellation, "--user", "root:secret", "snapshot", "save", file)).ExitCode);
        return file;
    }

    private async Task<Server> Restored(string snapshot)
    {
        var server = NotStarted(null);
        Assert.Equal(0, (await Tool.Granary(Cancellation, "snapshot", "restore", snapshot, "--data-dir", server.DataDirectory)).ExitCode);
        return server;
    }
}
