using Granary.Protos.Admin;
using Grpc.Core;

namespace Granary.Snapshots.Tests;

/// <summary>An import of one prefix leaves all other keys alone, and can raise the target's revision.</summary>
[Needs(Need.Etcd)]
public sealed class PrefixImportTests : SnapshotTest
{
    private static readonly string[] Bump = ["--bump-revision=1000", "--mark-compacted"];

    [Fact]
    public async Task Only_the_prefix_is_copied_and_deleted_and_its_keys_get_revisions_above_the_sources()
    {
        await using var etcd = await Server.Start(Product.Etcd, Cancellation);
        await using var granary = await Server.Start(Product.Granary, Cancellation);
        await Grant(etcd, 7);
        await Grant(etcd, 8);
        await Put(etcd, "/a/equal", "1");
        await Put(etcd, "/a/leased", "1", lease: 7);
        await Put(etcd, "/ab/other", "1", lease: 8);
        await Put(granary, "/a/equal", "1");
        await Put(granary, "/a/extra", "1");
        await Put(granary, "/own", "1");
        using var watch = new Watch.WatchClient(granary.Channel).Watch(cancellationToken: Cancellation);
        await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = Bytes("/a/leased") } }, Cancellation);
        Assert.True((await Next()).Created);

        MustSucceed(await Import(etcd, granary, ["--prefix=/a/", "--delete", .. Bump]));

        var copied = (await All(granary)).Kvs;
        Assert.Equal([("/a/equal", 0), ("/a/leased", 7), ("/own", 0)], copied.Select(static one => (one.Key.ToStringUtf8(), one.Lease)));
        Assert.All(copied.Take(2), static one => Assert.True(one.ModRevision > 1004, $"{one}"));
        var leases = await new Protos.Lease.LeaseClient(granary.Channel).LeaseLeasesAsync(new(), cancellationToken: Cancellation);
        Assert.Equal(7, Assert.Single(leases.Leases).ID);
        var old = new KV.KVClient(granary.Channel).RangeAsync(new() { Key = Bytes("/own"), Revision = 4 }, cancellationToken: Cancellation);
        Assert.Equal(StatusCode.OutOfRange, (await Assert.ThrowsAsync<RpcException>(() => old.ResponseAsync)).StatusCode);

        // A watcher of the target either continues, or learns that it must list again.
        var afterBump = await Next();
        Assert.True(afterBump is { CompactRevision: 1004 } or { Events.Count: 1 }, $"{afterBump}");

        var revision = (await All(granary)).Header.Revision;
        MustSucceed(await Import(etcd, granary, ["--prefix=/a/", .. Bump]));
        await granary.Stop(Cancellation);
        await granary.StartAgain(Cancellation);
        Assert.Equal(revision, (await All(granary)).Header.Revision);

        async Task<WatchResponse> Next()
        {
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
            return watch.ResponseStream.Current;
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Leases_are_maintained_with_the_login_of_a_tenant()
    {
        await using var etcd = await Server.Start(Product.Etcd, Cancellation, "--bcrypt-cost=4");
        await using var granary = await Server.Start(Product.Granary, Cancellation);
        await Grant(etcd, 7);
        await Grant(etcd, 8);
        await Put(etcd, "/a/leased", "1", lease: 7);
        await Put(etcd, "/b/leased", "1", lease: 8);
        string[] setUp =
        [
            "user add root:secret", "user add a:secret", "role add a", "role grant-permission a --prefix readwrite /a/",
            "user grant-role a a", "auth enable",
        ];
        foreach (var command in setUp)
        {
            MustSucceed(await Tool.Etcdctl(etcd, Cancellation, command.Split(' ')));
        }

        await using var import = new Daemon(
            Tool.StartGranary("import", "--from", etcd.Endpoint, "--user=a:secret", "--to", granary.Endpoint, "--prefix=/a/"));
        await Eventually.Holds("the key is copied", HasKey, Generous, Cancellation);

        // Only a renewal finds this loss.
        await new Protos.Lease.LeaseClient(granary.Channel).LeaseRevokeAsync(new() { ID = 7 }, cancellationToken: Cancellation);
        await Eventually.Holds("the key is copied again", HasKey, Generous, Cancellation);

        await granary.Stop(Cancellation);
        await Eventually.Holds(
            "a failed renewal is reported",
            () => Task.FromResult(import.Lines.Any(static line => line.Contains("cannot renew", StringComparison.Ordinal))),
            Generous,
            Cancellation);

        async Task<bool> HasKey() => (await All(granary)).Count == 1;
    }

    [Fact]
    public async Task Mistakes_are_named_and_change_nothing()
    {
        await using var etcd = await Server.Start(Product.Etcd, Cancellation);
        await using var held = await Server.Start(Product.Granary, Cancellation, "--hold-upgrade");
        await using var source = await Server.Start(Product.Granary, Cancellation);
        await Put(etcd, "/a/key", "1");
        AssertRefused("--prefix is empty", await Import(etcd, held, ["--prefix", ""]));
        AssertRefused("--mark-compacted is required", await Import(etcd, held, ["--bump-revision=5"]));
        AssertRefused("cannot be increased", await Import(etcd, held, [$"--bump-revision={long.MaxValue}", "--mark-compacted"]));
        AssertRefused("needs cluster version 5", await Import(etcd, held, Bump));
        AssertRefused("has no key to copy", await Import(etcd, held, ["--prefix=/b/", .. Bump]));
        await Put(source, "/a/key", "1");
        await using var alias = TcpProxy.To(source);
        var intoItself = await Tool.Granary(Cancellation, "import", "--from", alias.Endpoint, "--to", source.Endpoint, "--once");
        AssertRefused("are the same store", intoItself);
        AssertRefused("is etcd or an earlier Granary", await Import(source, etcd, Bump));
        AssertRefused("need --to", await Tool.Granary(Cancellation, "import", "--from", etcd.Endpoint, "--data-dir=x", "--prefix=/a/"));
        Assert.Matches("(?s)also matches keys such as /b-2/key.*has no key that", (await Import(etcd, held, ["--prefix=/b"])).Error);
        var zero = new KeyspaceAdmin.KeyspaceAdminClient(held.Channel).RevisionBumpAsync(new(), cancellationToken: Cancellation);
        Assert.Equal(StatusCode.InvalidArgument, (await Assert.ThrowsAsync<RpcException>(() => zero.ResponseAsync)).StatusCode);
        Assert.Equal(1, (await All(held)).Header.Revision);

        static void AssertRefused(string reason, Tool run) =>
            Assert.True(run.ExitCode != 0 && run.Error.Contains(reason, StringComparison.Ordinal), run.All);
    }

    [Fact]
    public async Task The_revision_is_not_bumped_while_the_CORRUPT_alarm_is_raised()
    {
        await using var granary = await Server.Start(Product.Granary, Cancellation);
        await SetAlarm(AlarmRequest.Types.AlarmAction.Activate);
        Assert.Equal(StatusCode.DataLoss, (await Assert.ThrowsAsync<RpcException>(() => BumpTo(1000))).StatusCode);

        await SetAlarm(AlarmRequest.Types.AlarmAction.Deactivate);
        Assert.Equal(500, (await BumpTo(500)).Header.Revision);

        Task<RevisionBumpResponse> BumpTo(long revision) => new KeyspaceAdmin.KeyspaceAdminClient(granary.Channel)
            .RevisionBumpAsync(new() { Revision = revision }, cancellationToken: Cancellation).ResponseAsync;

        async Task SetAlarm(AlarmRequest.Types.AlarmAction action) => await new Maintenance.MaintenanceClient(granary.Channel)
            .AlarmAsync(new() { Action = action, MemberID = 1, Alarm = AlarmType.Corrupt }, cancellationToken: Cancellation);
    }

    private static Task<Tool> Import(Server source, Server target, string[] more) =>
        Tool.Granary(Cancellation, ["import", "--from", source.Endpoint, "--to", target.Endpoint, "--once", .. more]);

    private static async Task Grant(Server server, long id) =>
        await new Protos.Lease.LeaseClient(server.Channel).LeaseGrantAsync(new() { ID = id, TTL = 3600 }, cancellationToken: Cancellation);
}
