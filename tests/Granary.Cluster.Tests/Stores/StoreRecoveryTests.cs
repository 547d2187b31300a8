using Granary.Protos.Admin;
using Grpc.Core;

namespace Granary.Cluster.Tests.Stores;

/// <summary>Stores return from the loss of replicas, and appear in a cluster of the last release.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class StoreRecoveryTests : StoreTest
{
    [Fact]
    public async Task A_lost_replica_is_rebuilt_under_a_new_ID_and_a_damaged_one_on_request()
    {
        var server = await Found(3);
        var lost = await Create("lost");
        var damaged = await Create("damaged");
        await Write("lost", server, "key", "kept");
        await Write("damaged", server, "key", "kept");
        var before = await ReplicaId("lost", server);
        await server.Kill(Cancellation);
        Directory.Delete(DirectoryOf(lost, server), recursive: true);
        await File.WriteAllTextAsync(Path.Combine(DirectoryOf(damaged, server), "raft", "identity"), "garbage", Cancellation);

        await server.StartAgain(Cancellation);
        await Stores.AwaitReady("lost", Cancellation);
        Assert.NotEqual(before, await ReplicaId("lost", server));
        Assert.Equal("kept", await Read("lost", server, "key"));

        // Until the rebuild, the member relays.
        await Logs(server, $"granary store move damaged --from {server.MemberName} --to {server.MemberName}");
        Assert.Equal("kept", await Read("damaged", server, "key"));
        await Move("damaged", server, server);
        await Stores.AwaitReady("damaged", Cancellation);
        Assert.Equal("kept", await Read("damaged", server, "key"));
    }

    [Fact]
    public async Task A_kill_during_a_creation_leaves_a_complete_store_or_none()
    {
        string[] steps = ["staged", "Opened log", "is the leader", "Receiving a snapshot", "is now a voter"];
        var founder = await Found(3, "--bcrypt-cost=4");
        await Create("first");
        foreach (var (index, step) in steps.Index())
        {
            var name = $"s{index}";
            var reached = WhenLogged($"store {name}: .*{step}");
            var staged = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            using var files = new FileSystemWatcher(Path.Combine(founder.DataDirectory, "stores"), "*.new") { EnableRaisingEvents = true };
            files.Created += (_, _) => staged.TrySetResult();

            var request = new StoreCreateRequest { Name = name, Settings = new() { Port = Stores.PortOf(name) }, RootPassword = step };
            using var interrupted = Admin.StoreCreateAsync(request, Call);
            await (index == 0 ? staged.Task : reached).WaitAsync(Generous, Cancellation);
            await founder.Kill(Cancellation);
            await founder.StartAgain(Cancellation);

            var repeated = await Record.ExceptionAsync(async () => await Admin.StoreCreateAsync(request, Call));
            Assert.True(repeated is RpcException { StatusCode: StatusCode.AlreadyExists } || (repeated, index) is (null, 0), $"{repeated}");
            Assert.Equal(3, (await Stores.AwaitReady(name, Cancellation)).Replicas.Count);
            var auth = new Protos.Auth.AuthClient(Stores.Connect(name, Members[2]));
            Assert.NotEmpty((await auth.AuthenticateAsync(new() { Name = "root", Password = step }, Call)).Token);
        }
    }

    [Fact]
    public async Task A_store_without_a_quorum_continues_from_one_replica()
    {
        var survivor = await Found(1);
        var lost = await Task.WhenAll(Stores.AddHost(Cancellation), Stores.AddHost(Cancellation));
        await Create("a");
        await Write("a", survivor, "key", "kept");
        var recover = new StoreRecoverRequest { Name = "a", Member = survivor.MemberName };
        await AssertFails(Admin.StoreRecoverAsync(recover, Call), StatusCode.FailedPrecondition, "has a quorum");

        await Task.WhenAll(lost.Select(static member => member.Kill(Cancellation)));
        await survivor.Stop(Cancellation);
        await survivor.StartAgain(Cancellation);
        await Stores.Await("a", static store => store is { State: StoreStatus.Types.State.Unavailable, Revision: > 1 }, Cancellation);
        var fromLost = new StoreRecoverRequest(recover) { Member = lost[0].MemberName };
        await AssertFails(Admin.StoreRecoverAsync(fromLost, Call), StatusCode.FailedPrecondition, "runs no complete replica");
        await Admin.StoreRecoverAsync(recover, Call);
        await Stores.AwaitReady("a", Cancellation);
        await Write("a", survivor, "later", "kept");

        // The returning members must not form a second quorum.
        await Stores.Group.StartAll(Cancellation);
        Assert.Equal("kept", await Read("a", lost[0], "later"));
        await Stores.Await("a", static store => store.State == StoreStatus.Types.State.Ready, Cancellation);
        Assert.Equal("kept", await Read("a", lost[1], "key"));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_bumped_revision_cancels_old_watches_and_reaches_new_replicas_snapshots_and_the_backup()
    {
        var survivor = NewGroup("--backup-interval=500ms").Prepare(1)[0];
        var backup = Path.Combine(survivor.Home, "backup");
        var ofStore = Path.Combine(backup, "stores", "a");
        Stores.Prepare(survivor).Flags.Add($"--backup-url={backup}");
        await survivor.StartAgain(Cancellation);
        var lost = await Stores.AddHost(Cancellation, $"--backup-url={backup}");
        await Create("a");
        await Write("a", survivor, "key", "kept");
        await Restore("before", revision: 2);
        await lost.Kill(Cancellation);
        await Stores.Await("a", static store => store.Condition.Reason == StoreCondition.Types.Reason.NoQuorum, Cancellation);

        const long Bump = 1_000_000_000_000;
        await Admin.StoreRecoverAsync(new() { Name = "a", Member = survivor.MemberName, BumpRevision = Bump }, Call);
        Assert.Equal(Bump + 2, (await Stores.AwaitReady("a", Cancellation)).Revision);
        var snapshot = Path.Combine(survivor.Home, "a.db");
        Assert.Equal(0, (await EtcdctlAt(Stores.EndpointOf("a", survivor), "snapshot", "save", snapshot)).ExitCode);
        Assert.Contains("compacted", (await EtcdctlAt(Stores.EndpointOf("a", survivor), "watch", "key", "--rev=5")).All);
        using var watch = await OpenWatch.Start(Stores.Connect("a", survivor), "later");
        Assert.Equal([Bump + 3], await watch.RevisionsThrough(await Write("a", survivor, "later", "kept")));
        await Restore("after", Bump + 3);
        Assert.Equal("kept", await Read("after", survivor, "later"));
        Assert.Equal(0, (await Tool.Granary(Cancellation, "backup", "verify", ofStore)).ExitCode);
        Assert.Contains("a recovery has skipped", (await CreateFrom("skipped", ofStore, "--replicas=1", "--to-revision=5")).All);

        await survivor.Kill(Cancellation);
        await Stores.Group.StartAll(Cancellation);
        await Admin.StoreRebalanceAsync(new(), Call);
        await Stores.AwaitReady("a", Cancellation);
        Assert.Equal(Bump + 4, await Write("a", lost, "last", "kept"));
        Assert.Contains($"at revision {Bump + 2}", (await CreateFrom("saved", snapshot)).All);

        Task Restore(string store, long revision) => Eventually.Holds(
            $"revision {revision} is restored",
            async () => (await CreateFrom(store, ofStore, "--replicas=1", $"--to-revision={revision}")).ExitCode == 0,
            Generous,
            Cancellation);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task The_only_replica_survives_a_start_without_its_volume_and_a_forced_new_cluster()
    {
        var voter = await Found(1, "--max-stores=0");
        var host = await Stores.AddHost(Cancellation, "--max-stores=1");
        var store = await Create("a");
        await Write("a", host, "key", "kept");
        await host.Kill(Cancellation);
        var volume = Path.Combine(host.Home, "volume");
        Directory.Move(host.DataDirectory, volume);
        await AssertRefused(host, "mount its volume", $"granary store drain {host.MemberName}");
        await Eventually.Holds(
            "a member without a replica reports the outage",
            async () => await RaftGroup.Metric(voter, "granary_named_store_state", Cancellation) == 4,
            Generous,
            Cancellation);
        Directory.Delete(host.DataDirectory, recursive: true);
        Directory.Move(volume, host.DataDirectory);
        await host.StartAgain(Cancellation);
        Assert.Equal("kept", await Read("a", voter, "key"));

        await Task.WhenAll(Members.Select(static member => member.Kill(Cancellation)));
        voter.Flags.Add("--force-new-cluster");
        voter.Flags.Add("--max-stores=1");
        await voter.StartAgain(Cancellation);
        await Logs(voter, $"leaves the store a without a replica. Its only data is in stores/{store.Id:x16} on {host.MemberName}");
        await AssertRefused(host, "Keep this directory");

        // These are the manual's steps.
        await using var rescuer = Server.NotStarted(Product.Granary, "--engine=raft", "--force-new-cluster");
        Directory.Move(DirectoryOf(store, host), rescuer.DataDirectory);
        await rescuer.StartAgain(Cancellation);
        var snapshot = Path.Combine(rescuer.Home, "a.db");
        await Etcdctl(rescuer, "snapshot", "save", snapshot);
        await Admin.StoreDeleteAsync(new() { Name = "a", Purge = true }, Call);
        Assert.Equal(0, (await CreateFrom("a", snapshot)).ExitCode);
        Assert.Equal("kept", await Read("a", voter, "key"));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task The_leases_of_a_restored_store_start_when_it_admits_clients()
    {
        var founder = await Found(1);
        var blocked = await Stores.AddHost(Cancellation);
        await PutWithLease(founder);
        var snapshot = Path.Combine(founder.Home, "a.db");
        await Etcdctl(founder, "snapshot", "save", snapshot);
        var obstacle = Path.Combine(blocked.DataDirectory, "stores");
        await File.WriteAllTextAsync(obstacle, "", Cancellation);
        Assert.Contains("is creating", (await CreateFrom("a", snapshot, "--no-wait")).All);

        // The restored lease would have expired before this one.
        await PutWithLease(founder);
        await Eventually.Holds("a later lease expires", async () => await Read(founder, "key") is null, Generous, Cancellation);
        File.Delete(obstacle);
        await Stores.AwaitReady("a", Cancellation);
        Assert.Equal("leased", await Read("a", founder, "key"));
        await Eventually.Holds("the lease expires", async () => await Read("a", founder, "key") is null, Generous, Cancellation);

        static async Task PutWithLease(Server server) =>
            await Etcdctl(server, "put", "key", "leased", "--lease", (await Etcdctl(server, "lease", "grant", "8")).Split(' ')[1]);
    }

    [Fact]
    public async Task A_dead_member_is_drained_and_a_forced_new_cluster_keeps_the_stores()
    {
        var survivor = await Found(3);
        await Create("a");
        await Write("a", survivor, "key", "kept");
        await Members[2].Kill(Cancellation);
        var drain = new StoreDrainRequest { Member = Members[2].MemberName };
        await AssertFails(Admin.StoreDrainAsync(drain, Call), StatusCode.FailedPrecondition, "--reduce");
        await Admin.StoreDrainAsync(new StoreDrainRequest(drain) { Reduce = true }, Call);
        Assert.Equal(2, (await Stores.AwaitReady("a", Cancellation)).Replicas.Count);

        await Task.WhenAll(Members.Select(static member => member.Kill(Cancellation)));
        survivor.Flags.Add("--force-new-cluster");
        await survivor.StartAgain(Cancellation);
        Assert.Equal([survivor], HostsOf(await Stores.AwaitReady("a", Cancellation)));
        Assert.Equal("kept", await Read("a", survivor, "key"));
    }

    [Fact]
    [Needs(Need.GitHistory)]
    public async Task A_released_cluster_upgrades_under_load_and_has_stores_after_its_last_member()
    {
        var group = NewGroup();
        group.Program = await Releases.Program(Releases.BeforeVersion4, Cancellation);
        await group.Found(3, Cancellation);
        var writes = 0;
        foreach (var member in Members)
        {
            if (member != Members[0])
            {
                var early = new StoreCreateRequest { Name = "a", Settings = new() { Port = Stores.PortOf("a") } };
                await AssertFails(Admin.StoreCreateAsync(early, Call), StatusCode.FailedPrecondition, "need cluster version 4");
            }

            var upgrade = Upgrade(member);
            while (!upgrade.IsCompleted)
            {
                // Each write has the next revision, so none has failed, is lost or was applied twice.
                Assert.Equal(writes + 2, await Put(AnyBut(group, member), "key", $"{++writes}"));
            }

            await upgrade;
        }

        Assert.Equal(3, (await Create("a")).Replicas.Count);
        Assert.Equal(2, await Write("a", Members[2], "key", "named"));
        Assert.Equal($"{writes}", await Read(Members[2], "key"));

        async Task Upgrade(Server member)
        {
            Assert.Equal(0, await member.Stop(Cancellation));
            member.Program = null;
            await Stores.Prepare(member).StartAgain(Cancellation);
        }
    }

    private static Task<Tool> EtcdctlAt(string endpoint, params string[] arguments) =>
        Tool.End(Tool.Start(EtcdBinaries.Etcdctl, ["--endpoints", endpoint, .. arguments]), Cancellation);

    private Task<Tool> CreateFrom(string store, params string[] from) => Tool.Granary(
        Cancellation, ["store", "create", store, $"--port={Stores.PortOf(store)}", $"--endpoints={Members[0].Address}", "--from", .. from]);
}
