namespace Granary.Application.Tests;

/// <summary>Processes of a real application lose no state, reminder or event while an operator deploys, kills and scales them.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class DeploymentTests
{
    private ShopCluster _cluster = null!;
    private ShopLedger _ledger = null!;

    private enum Step
    {
        DeployLeader,
        DeployFollower,
        Kill,
        StopAll,
        JoinDiskless,
        JoinVoter,
        JoinLearner,
        JoinPlain,
        JoinReadReplica,
        JoinWitness,
        ReturnWithEmptyDisk,
        ReturnWithOldDisk,
        ReturnWithLeftoverForce,
        FillDisk,
        CutPeerLink,
        StallDisk,
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public Task A_seeded_sequence_of_operations_loses_nothing_on_Raft() => RunSequence(ClusterEngine.Raft, Seeds.Next());

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Postgres)]
    public Task A_seeded_sequence_of_operations_loses_nothing_on_PostgreSQL() => RunSequence(ClusterEngine.Postgres, Seeds.Next());

    [Theory]
    [InlineData(ShopDeployment.Replicas)]
    [InlineData(ShopDeployment.SeparateGranary)]
    [InlineData(ShopDeployment.SeparateEtcd)]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd, Need.Linux, Need.Mounts, Need.Strace)]
    public Task A_seeded_sequence_of_operations_loses_nothing_in_any_deployment(ShopDeployment deployment) =>
        RunSequence(ClusterEngine.Raft, Seeds.Next(), deployment, hasFaults: deployment == ShopDeployment.Replicas);

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_single_instance_loses_nothing_in_a_kill_or_a_stop()
    {
        await using var cluster = _cluster = await ShopCluster.Prepare(ClusterEngine.Raft, ShopDeployment.Alone);
        var shop = cluster.Founders[0];
        await Start();
        Assert.Empty(await _ledger.Serve(shop, () => _ledger.AddUnsaved(shop)));
        await _ledger.PublishBurst(shop);

        await shop.Server.Kill(Cancellation);
        _ledger.RecordExit(shop, isClean: false);
        await cluster.StartAll();
        await _ledger.Check(shop);

        await StopAll();
        await _ledger.Check(shop);
    }

    [Theory]
    [InlineData(ClusterEngine.Raft, ShopDeployment.Replicas)]
    [InlineData(ClusterEngine.Postgres, ShopDeployment.Replicas)]
    [InlineData(ClusterEngine.Raft, ShopDeployment.SeparateGranary)]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.GitHistory)]
    public async Task An_application_on_the_last_release_is_upgraded_one_member_at_a_time(ClusterEngine engine, ShopDeployment deployment)
    {
        var release = await Releases.Shop(Releases.Last, Cancellation);
        await using var cluster = _cluster = await ShopCluster.Prepare(engine, deployment);
        cluster.Founders.ForEach(shop => shop.Server.Program = release);
        await Start();
        foreach (var shop in cluster.Founders)
        {
            shop.Server.Program = ShopCluster.Program;
            await _ledger.PublishBurst(shop);
            await Deploy(shop);
            await _ledger.Check(shop);

            await Deploy(shop);
            await _ledger.Check(Other(shop));
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task After_a_signal_to_all_a_slow_member_still_saves()
    {
        await using var cluster = _cluster = await ShopCluster.Prepare(ClusterEngine.Raft);
        cluster.Founders[0].Server.Variables["SHOP_DRAIN_SECONDS"] = "22";
        await Start();

        await StopAll();

        await _ledger.Check(cluster.Founders[0]);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Plain_members_keep_the_quorum_for_the_only_application()
    {
        await using var cluster = _cluster = await ShopCluster.Prepare(ClusterEngine.Raft);
        var shop = cluster.Founders[0];
        shop.Server.Variables["SHOP_DRAIN_SECONDS"] = "4";
        cluster.Founders[1..].ForEach(static plain => plain.Server.Program = null);
        await Start();
        await _ledger.AddUnsaved(shop);

        await cluster.StopAll();
        _ledger.RecordExit(shop, isClean: true);

        await cluster.StartAll();
        await _ledger.Check(shop);
    }

    private static async Task Restart(ShopInstance shop)
    {
        await ShopCluster.Stop(shop.Server);
        await shop.Server.StartAgain(Cancellation);
    }

    private static void Report(IReadOnlyCollection<string> errors) =>
        TestContext.Current.TestOutputHelper?.WriteLine($"{errors.Count} calls failed. {string.Join('\n', errors)}");

    // With any store, Orleans can fail the call that a grain has in flight while it moves, or briefly activate the grain twice.
    private static void AssertStoreFailedNoCall(IReadOnlyCollection<string> errors)
    {
        Report(errors);
        Assert.All(errors, static error => Assert.Matches("^(SiloUnavailable|OrleansMessageRejection|InconsistentState)Exception", error));
        Assert.InRange(errors.Count, 0, ShopLedger.Customers);
    }

    private async Task RunSequence(
        ClusterEngine engine, int seed, ShopDeployment deployment = ShopDeployment.Replicas, bool hasFaults = false)
    {
        var random = new Random(seed);
        var kinds = Enum.GetValues<Step>().Where(step => step switch
        {
            <= Step.JoinDiskless => true,
            >= Step.FillDisk => hasFaults,
            >= Step.ReturnWithEmptyDisk => deployment == ShopDeployment.Replicas && engine == ClusterEngine.Raft,
            _ => deployment == ShopDeployment.Replicas && (engine == ClusterEngine.Raft || step < Step.JoinReadReplica),
        });
        var steps = kinds.SelectMany(static step => Enumerable.Repeat(step, Tier.Count(quick: 1, full: 2))).ToArray();
        random.Shuffle(steps);
        var faults = hasFaults ? Enum.GetValues<ReplicaFault>() : [];
        await using var cluster = _cluster = await ShopCluster.Prepare(engine, deployment, faults);
        await Start();

        foreach (var step in steps)
        {
            TestContext.Current.TestOutputHelper?.WriteLine($"{DateTime.UtcNow:O} {step}");
            var leading = await cluster.Group.AwaitLeader(Generous, Cancellation);
            var leader = cluster.Founders.First(shop => (shop.RemoteStore ?? shop.Server) == leading);
            var any = cluster.Founders[random.Next(cluster.Founders.Count)];
            await (step switch
            {
                Step.DeployLeader => Deploy(leader),
                Step.DeployFollower => Deploy(Other(leader)),
                Step.Kill => Kill(any),
                Step.StopAll => StopAll(),
                Step.JoinDiskless => JoinAndLeaveWithoutDisk(any),
                Step.FillDisk => OutlastFault(any, ReplicaFault.FullDisk),
                Step.CutPeerLink => OutlastFault(any, ReplicaFault.CutPeerLink),
                Step.StallDisk => OutlastFault(any, ReplicaFault.StalledDisk),
                Step.ReturnWithEmptyDisk => ReturnWith(any, StartMistakes.EmptyDisk),
                Step.ReturnWithLeftoverForce => ReturnWith(any, StartMistakes.LeftoverForce),
                Step.ReturnWithOldDisk => ReturnWithOldDisk(any),
                _ => JoinAndLeave(step, any),
            });
            await _ledger.Check(any);
        }
    }

    private async Task Start()
    {
        await _cluster.StartAll();
        _ledger = await ShopLedger.Open(_cluster.Founders[0]);
    }

    private async Task Deploy(ShopInstance shop)
    {
        await _ledger.AddUnsaved(shop);
        AssertStoreFailedNoCall(await _ledger.Serve(Other(shop), () => Restart(shop)));
        _ledger.RecordExit(shop, isClean: true);
    }

    private async Task Kill(ShopInstance shop)
    {
        await _ledger.PublishBurst(shop);
        Report(await _ledger.Serve(Other(shop), async () =>
        {
            await shop.Server.Kill(Cancellation);
            await shop.Server.StartAgain(Cancellation);
        }));
        _ledger.RecordExit(shop, isClean: false);
    }

    private async Task ReturnWith(ShopInstance shop, Func<TestSupport.Server, Task> mistake)
    {
        AssertStoreFailedNoCall(await _ledger.Serve(Other(shop), async () =>
        {
            await ShopCluster.Stop(shop.Server);
            await mistake(shop.Server);
            await shop.Server.StartAgain(Cancellation);
        }));
        _ledger.RecordExit(shop, isClean: true);
    }

    private async Task ReturnWithOldDisk(ShopInstance shop)
    {
        await ReturnWith(shop, StartMistakes.SaveDisk);
        await _ledger.PublishBurst(shop);
        await ReturnWith(shop, StartMistakes.PutSavedDiskBack);
    }

    private async Task OutlastFault(ShopInstance shop, ReplicaFault fault)
    {
        await _ledger.AddUnsaved(shop);
        await using var sick = await SickInstance.Make(_cluster, shop, fault);
        await sick.CheckThatAllGrainsWork(_ledger);
        await sick.Recover();
    }

    private async Task StopAll()
    {
        foreach (var shop in _cluster.Founders)
        {
            await _ledger.AddUnsaved(shop);
        }

        await _ledger.PublishBurst(_cluster.Founders[0]);
        await _cluster.StopAll();
        _cluster.Founders.ForEach(shop => _ledger.RecordExit(shop, isClean: true));
        await _cluster.StartAll();
    }

    private async Task JoinAndLeaveWithoutDisk(ShopInstance entry)
    {
        var shop = _cluster.NewDiskless();
        AssertStoreFailedNoCall(await _ledger.Serve(entry, () => shop.Server.StartAgain(Cancellation)));
        await _ledger.PublishBurst(shop);
        await _ledger.AddUnsaved(shop);
        AssertStoreFailedNoCall(await _ledger.Serve(entry, () => ShopCluster.Stop(shop.Server)));
        _ledger.RecordExit(shop, isClean: true);
    }

    // The member leaves as the manual says: it stops, and is then removed.
    private async Task JoinAndLeave(Step step, ShopInstance entry)
    {
        var joiner = _cluster.NewJoiner();
        var shop = step is Step.JoinPlain or Step.JoinWitness ? null : ShopCluster.AsInstance(joiner);
        if (step is Step.JoinReadReplica or Step.JoinWitness)
        {
            joiner.Flags.Add(step == Step.JoinWitness ? "--witness" : "--read-replica=true");
        }

        if (step != Step.JoinReadReplica)
        {
            await _cluster.Add(joiner, isLearner: step == Step.JoinLearner);
        }

        AssertStoreFailedNoCall(await _ledger.Serve(entry, () => joiner.StartAgain(Cancellation)));
        await ShopLedger.RegisterReminders(entry);
        await _ledger.Check(entry);
        await _ledger.AddUnsaved(shop ?? entry);
        AssertStoreFailedNoCall(await _ledger.Serve(entry, async () =>
        {
            await ShopCluster.Stop(joiner);
            await _cluster.Remove(joiner);
        }));
        if (shop is not null)
        {
            _ledger.RecordExit(shop, isClean: true);
        }
    }

    private ShopInstance Other(ShopInstance shop) => _cluster.Founders.First(other => other != shop);
}
