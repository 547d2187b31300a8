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
        await Admin.StoreRebalanceAsync(new(), Call);
        Assert.Equal(3, (await Stores.AwaitReady("a", Cancellation)).Replicas.Count);
        Assert.Equal("kept", await Read("a", lost[1], "key"));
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
}
