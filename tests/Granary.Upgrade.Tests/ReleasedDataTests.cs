using Google.Protobuf;
using Granary.Storage.Migrations;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores.Rocks;
using Grpc.Core;

namespace Granary.Upgrade.Tests;

/// <summary>Today's server serves the data of every release as that release did.</summary>
public sealed class ReleasedDataTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static TheoryData<string, string> Servers =>
        Named(Fixture.Stopped, Fixture.Killed, Fixture.Authenticated, Fixture.Blobs, Fixture.Postgres);

    public static TheoryData<string, string> Clusters => Named(Fixture.Raft, Fixture.Witness);

    public static TheoryData<string, string> Stores => Named(Fixture.Stores);

    public static TheoryData<string, string> Tenants => Named(Fixture.Tenant);

    public static TheoryData<string, string> Backups => Named(Fixture.Backup, Fixture.EncryptedBackup);

    [Theory]
    [MemberData(nameof(Servers))]
    public async Task A_fixture_is_served_whole_and_keeps_new_writes_over_a_restart(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await using var database = name == Fixture.Postgres ? await PostgresServer.Start(Cancellation) : null;
        await using var data = DataCopy.Of(fixture, database is null ? null : FixtureFlags.Postgres(database));
        AssertIsWhatItsNameSays(fixture, StoredState.Of(data.Root));
        Assert.True(name != Fixture.Blobs || Directory.GetFiles(data.Migration.Store, "*.blob").Length >= 2);
        if (database is not null)
        {
            await database.Execute(
                await File.ReadAllTextAsync(Path.Combine(data.Server.Home, Fixture.DumpFile), Cancellation), Cancellation);
            Assert.Equal(1L, await database.Execute("SELECT count(*) FROM granary.snapshot", Cancellation));
        }

        // A migration runs in the program under test, which may be the native build. Opening the current format needs no process of its own.
        List<string> written;
        await using (var server = await (fixture.Format < StoreFormat.Current ? data.StartProcess(
            Cancellation) : data.StartHost(Cancellation)))
        {
            var isAuthenticated = name == Fixture.Authenticated;
            Assert.Equal(
                fixture.ExpectedContent(),
                await ReadAll(isAuthenticated ? await Accounts.LogIn(server.Calls, Accounts.Root, Cancellation) : server.Calls));
            written = await ReadAll(await Write(server.Calls, isAuthenticated));
        }

        AssertIsConsistentAndSplit(data);

        if (database is not null)
        {
            // Without its replica the member starts from the release's base snapshot and log records.
            Directory.Delete(data.Root, recursive: true);
        }

        await using var host = await data.StartHost(Cancellation);
        Assert.Equal(written, await ReadAll(await Accounts.LogIn(host.Calls, Accounts.Root, Cancellation)));
    }

    [Theory]
    [MemberData(nameof(Clusters))]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_killed_Raft_cluster_recovers_every_write_from_a_majority(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await using var cluster = await FixtureCluster.Prepare(name, Cancellation);
        fixture.ExtractTo(cluster.Home);
        var (first, lagging, third) = (cluster.Members[0], cluster.Members[1], cluster.Members[2]);

        // In this majority, only the third member's journal has the last writes.
        await Task.WhenAll(lagging.StartAgain(Cancellation), third.StartAgain(Cancellation));
        Assert.Equal(Content.WithoutIds(fixture.ExpectedContent()), Content.WithoutIds(await ReadAll(lagging.Channel.CreateCallInvoker())));

        await first.StartAgain(Cancellation);
        Assert.Equal(fixture.ExpectedContent(), await ReadAll(first.Channel.CreateCallInvoker()));
        var written = await ReadAll(await Write(first.Channel.CreateCallInvoker(), isAuthenticated: false));
        var replicated = await ReadAll(await Accounts.LogIn(lagging.Channel.CreateCallInvoker(), Accounts.Root, Cancellation));
        Assert.Equal(Content.WithoutIds(written), Content.WithoutIds(replicated));
    }

    [Theory]
    [MemberData(nameof(Stores))]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Named_stores_are_served_restored_and_undeleted_whole(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await using var cluster = await FixtureCluster.Prepare(name, Cancellation);
        fixture.ExtractTo(cluster.Home);
        var stores = new FixtureStores(cluster, Cancellation);
        await stores.Start();

        Assert.Equal(Expected("default"), await stores.ReadDefault());
        Assert.Equal(Expected("backup of live"), await stores.ReadBackup(FixtureStores.Live));
        Assert.Equal(Expected("backup of deleted"), await stores.ReadBackup(FixtureStores.Deleted));
        await stores.Command("undelete", FixtureStores.Deleted);
        for (var member = 0; member < cluster.Members.Count; member++)
        {
            Assert.Equal(Expected("live"), await stores.Read(FixtureStores.Live, member));
            Assert.Equal(Expected("deleted"), await stores.Read(FixtureStores.Deleted, member));
        }

        using var live = FixtureStores.Connect(FixtureStores.Live);
        await Write(live.CreateCallInvoker(), isAuthenticated: false);

        IEnumerable<string> Expected(string source) =>
            fixture.ExpectedContent().Where(line => line.StartsWith($"{source}: ", StringComparison.Ordinal));
    }

    [Theory]
    [MemberData(nameof(Tenants))]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_named_store_keeps_its_CA_and_its_limits(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await using var cluster = await FixtureCluster.Prepare(name, Cancellation);
        fixture.ExtractTo(cluster.Home);
        var tenant = new FixtureTenant(cluster, Cancellation);
        await tenant.Start();

        Assert.Equal(fixture.ExpectedContent(), await tenant.Read());
        using var foreign = tenant.Connect(tenant.ServerAuthority.Issue("client"));
        await Assert.ThrowsAsync<RpcException>(() => ReadAll(foreign.CreateCallInvoker()));
    }

    [Theory]
    [MemberData(nameof(Backups))]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_backup_is_verified_and_restored_whole(string release, string name)
    {
        var fixture = new Fixture(release, name);
        await using var data = DataCopy.Of(fixture);
        await new FixtureBackup(data.Server.Home).Restore(data.Root, Cancellation);
        await using var host = await data.StartHost(Cancellation);
        Assert.Equal(fixture.ExpectedContent(), Content.WithoutIds(await ReadAll(host.Calls)));
    }

    [Fact]
    public async Task A_hosted_server_migrates_too()
    {
        await using var data = DataCopy.Of(DataCopy.Format1Killed);
        await using var host = await data.StartHost(Cancellation);
        Assert.Equal(DataCopy.Format1Killed.ExpectedContent(), await ReadAll(host.Calls));
    }

    [Fact]
    public void Every_released_format_has_fixtures_and_every_earlier_one_a_step()
    {
        byte[] opened = [StoreFormat.Current, StoreFormat.Extended, StoreFormat.LeaseCheckpoints];
        byte[] supported = [.. MigrationSteps.All.Select(static step => step.Format), .. opened];
        foreach (var name in (string[])[Fixture.Stopped, Fixture.Killed])
        {
            var covered = Fixture.All.Where(fixture => fixture.Name == name).Select(static fixture => fixture.Format).Distinct().Order().ToArray();
            Assert.True(
                supported.SequenceEqual(covered),
                $"The steps and the current format are [{string.Join(", ", supported)}], but there are '{name}' fixtures of [{string.Join(", ", covered)}]. " +
                "See \"Changing the format\" in docs/internals/formats.md.");
        }
    }

    private static void AssertIsWhatItsNameSays(Fixture fixture, StoredState stored)
    {
        Assert.Equal(fixture.Format, stored.Format);
        if (fixture.Name == Fixture.Killed)
        {
            // The log tail holds commits and the record that starts term 2.
            Assert.NotEqual(Content.RevisionLine(stored.Revision), fixture.ExpectedContent()[0]);
            Assert.Equal(1, stored.Term);
            Assert.True(stored.HasUnfinishedDeletion);
        }
    }

    private static void AssertIsConsistentAndSplit(DataCopy data)
    {
        Assert.False(Directory.Exists(data.Migration.Work));
        using var store = new RocksStore(new RocksStoreOptions { Directory = data.Migration.Store, ReadOnly = true });
        var check = ReplicaCheck.Run(store, progress: null, Cancellation);
        Assert.Empty(check.Findings);
        var ranges = check.State.Ranges!;
        Assert.Equal(FixtureFlags.RangeSplits, string.Join(',', Enumerable.Range(1, ranges.Count - 1).Select(i => ranges.StartAt(i).ToStringUtf8())));
    }

    // The quick tier opens the last release, and leaves the earlier ones to the native pass, so that it does not grow with each release.
    private static TheoryData<string, string> Named(params string[] names)
    {
        TheoryData<string, string> rows = [];
        foreach (var fixture in Fixture.All.Where(fixture => names.Contains(fixture.Name)))
        {
            var row = new TheoryDataRow<string, string>(fixture.Release, fixture.Name);
            if (!fixture.Release.EndsWith(Releases.Last, StringComparison.Ordinal))
            {
                row.WithTrait(Tier.Name, Tier.Native);
            }

            if (fixture.Name == Fixture.Postgres)
            {
                row.WithTrait(NeedsAttribute.Trait, nameof(Need.Postgres));
            }

            rows.Add(row);
        }

        return rows;
    }

    private static Task<List<string>> ReadAll(CallInvoker server) => new Content(server, Cancellation).ReadAll();

    /// <summary>Uses the stored passwords, permissions, alarm, lease and history in new writes. Returns root's channel; authentication is on afterwards.</summary>
    private static async Task<CallInvoker> Write(CallInvoker server, bool isAuthenticated)
    {
        if (!isAuthenticated)
        {
            await new Auth.AuthClient(server).AuthEnableAsync(new AuthEnableRequest(), cancellationToken: Cancellation);
        }

        var reader = new KV.KVClient(await Accounts.LogIn(server, Accounts.Reader, Cancellation));
        Assert.Single(
            (await reader.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("app/a") }, cancellationToken: Cancellation)).Kvs);
        var hot = new RangeRequest { Key = ByteString.CopyFromUtf8("hot") };
        Assert.Equal(
            StatusCode.PermissionDenied,
            (await Assert.ThrowsAsync<RpcException>(async () => await reader.RangeAsync(hot, cancellationToken: Cancellation))).StatusCode);

        var root = await Accounts.LogIn(server, Accounts.Root, Cancellation);
        var maintenance = new Maintenance.MaintenanceClient(root);
        var alarm = Assert.Single((await maintenance.AlarmAsync(new AlarmRequest(), cancellationToken: Cancellation)).Alarms);
        await maintenance.AlarmAsync(
            new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Deactivate, Alarm = alarm.Alarm, MemberID = alarm.MemberID },
            cancellationToken: Cancellation);

        var kv = new KV.KVClient(root);
        var before = await kv.RangeAsync(hot, cancellationToken: Cancellation);
        var put = await kv.PutAsync(
            new PutRequest { Key = hot.Key, Value = ByteString.CopyFromUtf8("upgraded"), PrevKv = true }, cancellationToken: Cancellation);
        Assert.Equal((before.Header.Revision + 1, before.Kvs[0]), (put.Header.Revision, put.PrevKv));

        await new Lease.LeaseClient(root).LeaseRevokeAsync(new LeaseRevokeRequest { ID = 1 }, cancellationToken: Cancellation);
        Assert.Empty(
            (await kv.RangeAsync(
                new RangeRequest { Key = ByteString.CopyFromUtf8("restored/leased") }, cancellationToken: Cancellation)).Kvs);
        await kv.CompactAsync(
            new CompactionRequest { Revision = before.Header.Revision, Physical = true }, cancellationToken: Cancellation);
        return root;
    }
}
