using System.Diagnostics.Metrics;
using System.Security.Cryptography;
using Granary.Orleans.Tests.Storage;
using Granary.Orleans.Tests.Transactions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;
using static Granary.Orleans.Tests.Moving.MovingApplication;

namespace Granary.Orleans.Tests.Moving;

/// <summary>An application moves from a real database to Granary, and back. Each subclass supplies one kind of database.</summary>
public abstract class MoveTests(BothServers servers) : IAsyncLifetime
{
    private const int KilledExitCode = 137;

    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly string[] OddKeys = ["a/b", "x/state", "ü #?%2F\\", "ABC", "0f8fad5bd9cb469fa16570867728950e", "x+y", "'\"*"];

    protected static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    protected MovingApplication App { get; private set; } = null!;

    public async ValueTask InitializeAsync() =>
        App = new MovingApplication(await StartDatabase(), servers.Of(Product.Granary).Address, $"{Guid.NewGuid():N}");

    public abstract ValueTask DisposeAsync();

    [Fact]
    public async Task States_reminders_and_subscriptions_move_in_and_back()
    {
        await using (var old = await App.Start(Stage.Old))
        {
            await Task.WhenAll(OddKeys.Select((key, i) => old.Counter(key).Add(i + 1)));
            await Task.WhenAll(((string[])["unread", "cleared", "renewed", "gone"]).Select(key => old.Counter(key).Add(1)));
            await old.Counter("gone").Clear();
            await old.Reminded("ticking").Begin(TimeSpan.FromMilliseconds(500));
            await old.Reminded("ended").Begin(Hour);
            await Listener(old).Subscribe();
            await Ledger(old).Append(1);
            await Book(old, 7);
        }

        var before = await App.Old.Dump();
        await using (var moving = await App.Start(Stage.In))
        {
            Assert.Equal(OddKeys.Select(static (_, i) => i + 1), await moving.Values(OddKeys));
            Assert.Equal(0, await moving.Counter("gone").Value());
            await AwaitTick(moving);
            await AwaitDelivery(moving, expectedSum: 5);
            await Task.WhenAll(OddKeys.Append("new").Select(key => moving.Counter(key).Add(10)));
            await Task.WhenAll(moving.Counter("cleared").Clear(), moving.Counter("renewed").Clear());
            await moving.Counter("renewed").Add(3);
            await Task.WhenAll(moving.Reminded("ended").End(), moving.Reminded("begun").Begin(Hour), Ledger(moving).Append(1));
            await Book(moving, 8);
        }

        await using (var restarted = await App.Start(Stage.In))
        {
            Assert.Equal(0, await restarted.Counter("cleared").Value());
            Assert.Equal(["begun", "ticking"], await restarted.RemindedKeys());
        }

        Assert.Equal(before, await App.Old.Dump());
        await using (var back = await App.Start(Stage.Back))
        {
            await back.Counter("new").Add(1);
        }

        // A second start must not copy again.
        await (await App.Start(Stage.Back)).DisposeAsync();
        await using var again = await App.Start(Stage.Old);
        Assert.Equal(OddKeys.Select(static (_, i) => i + 11), await again.Values(OddKeys));
        Assert.Equal((int[])[1, 0, 3, 0, 11], await again.Values("unread", "cleared", "renewed", "gone", "new"));
        Assert.Equal(["begun", "ticking"], await again.RemindedKeys());
        Assert.Equal(2, await Ledger(again).Count());
        Assert.Equal((int[])[7, 8], await again.Grains.GetGrain<IAccountGrain>(2).Transfers());
        await AwaitTick(again);
        await AwaitDelivery(again, expectedSum: 10);
        Assert.Equal(0, App.Log.CountOf("differently"));
    }

    [Fact]
    public async Task One_call_finds_and_moves_every_state_and_the_old_providers_can_then_be_removed()
    {
        await using (var old = await App.Start(Stage.Old))
        {
            await Task.WhenAll(OddKeys.Concat(["changed", "cleared", "gone", "read"]).Select(key => old.Counter(key).Add(1)));
            await Task.WhenAll(old.Counter("gone").Clear(), Listener(old).Subscribe(), Ledger(old).Append(1), Book(old, 7));
            await AwaitDelivery(old, expectedSum: 5);
        }

        await App.Run(Stage.In, static silo => silo.Values("read"));
        Assert.Contains("is not finished", await Refusal(Stage.Moved), StringComparison.Ordinal);
        await using (var moving = await App.Start(Stage.In))
        {
            await Task.WhenAll(moving.Counter("changed").Add(1), moving.Counter("cleared").Clear());

            var report = await moving.Finish();

            // The others are the read counter, the listener, its subscription, the ledger and the account.
            Assert.Equal((OddKeys.Length + 3 + 4, 0), (report.Total, report.Remaining));
            Assert.InRange(report.Changed, 2, 3);
            await KillDatabase();
            Assert.Equal(1, await moving.Counter("new").Add(1));
        }

        await using var alone = await App.Start(Stage.Moved);
        Assert.All(await alone.Values(OddKeys), static value => Assert.Equal(1, value));
        Assert.Equal((int[])[2, 0, 0, 1], await alone.Values("changed", "cleared", "gone", "read"));
        Assert.Equal(1, await Ledger(alone).Count());
        Assert.Equal((int[])[7], await alone.Grains.GetGrain<IAccountGrain>(2).Transfers());
        await AwaitDelivery(alone, expectedSum: 10);
    }

    [Fact]
    public async Task A_state_that_cannot_move_keeps_the_move_from_finishing_until_it_is_abandoned()
    {
        await App.Run(Stage.Old, static old => Task.WhenAll(
            old.Counter("sound").Add(1),
            old.Storage.WriteStateAsync("count", old.Counter("wrong").GetGrainId(), new GrainState<string>("no count"))));

        string key;
        await using (var moving = await App.Start(Stage.In))
        {
            var report = await moving.Move.MoveAllAsync(Cancellation);
            (key, var reason) = Assert.Single(report.RemainingStates);
            Assert.Equal((2, 1, 1), (report.Total, report.Moved, report.Remaining));
            Assert.Contains("cannot be deserialized", reason, StringComparison.Ordinal);
            Assert.Contains($"1 states remain, such as {key}", await moving.RefusedFinish(), StringComparison.Ordinal);
        }

        await using var again = await (App with { Abandoned = [$"states/{key}"] }).Start(Stage.In);
        var finished = await again.Finish();
        Assert.Equal((2, 1, 1), (finished.Total, finished.Moved, finished.Abandoned));
    }

    [Fact]
    public async Task A_second_attempt_after_a_rollback_starts_over_once()
    {
        await App.Run(Stage.Old, static old => Task.WhenAll(old.Counter("changed").Add(1), old.Counter("cleared").Add(1)));
        await App.Run(Stage.In, static first => Task.WhenAll(first.Values("changed", "cleared"), first.Counter("lost").Add(1)));
        await App.Run(Stage.Old, static old => Task.WhenAll(
            old.Counter("changed").Add(1), old.Counter("cleared").Clear(), old.Reminded("begun").Begin(Hour)));

        Assert.Contains("GranaryMoveOptions.Attempt to 2", await Refusal(Stage.In), StringComparison.Ordinal);
        var second = App with { Attempt = 2 };
        await using (var moving = await second.Start(Stage.In))
        {
            Assert.Equal((int[])[2, 0, 0], await moving.Values("changed", "cleared", "lost"));
            Assert.Equal(["begun"], await moving.RemindedKeys());
            await moving.Counter("changed").Add(1);
        }

        // The setting has acted, so it does not give up the second attempt to a stray old silo.
        await App.Run(Stage.Old, static old => old.Counter("stray").Add(1));
        var refusal = await Refusal(Stage.In, second);
        Assert.Contains("GranaryMoveOptions.Attempt to 3", refusal, StringComparison.Ordinal);
        await using var kept = await second.Abandoning(refusal).Start(Stage.In);
        Assert.Equal((int[])[3, 1], await kept.Values("changed", "stray"));
    }

    [Fact]
    public async Task The_way_back_has_the_clears_of_silos_without_the_move_and_writes_nothing_else()
    {
        await App.Run(Stage.Old, static old => Task.WhenAll(OddKeys.Append("kept").Select(key => old.Counter(key).Add(1))));
        await App.Run(Stage.In, static moving => moving.Finish());
        await App.Run(Stage.Moved, static alone => Task.WhenAll(OddKeys.Select(key => alone.Counter(key).Clear())));

        await using var back = await App.Start(Stage.Back);

        Assert.All(await back.Values(OddKeys), static value => Assert.Equal(0, value));
        Assert.Equal(1, await back.Counter("kept").Value());
        Assert.Equal(1, App.Log.CountOf("Copying states to the old provider 'Default' is complete: 0 checked"));
    }

    [Fact]
    public async Task A_raised_attempt_starts_over_after_a_rollback_that_only_read_and_is_refused_without_one()
    {
        var second = App with { Attempt = 2 };
        await App.Run(Stage.Old, static old => old.Counter("spoiled").Add(1));
        await App.Run(Stage.In, static moving => moving.Counter("spoiled").Add(100));
        Assert.Contains("set it back to 1", await Refusal(Stage.In, second), StringComparison.Ordinal);

        await App.Run(Stage.Old, static old => old.Values("spoiled"));

        await second.Run(Stage.In, static async moving => Assert.Equal(1, await moving.Counter("spoiled").Value()));
    }

    [Fact]
    public async Task A_ServiceId_that_has_nothing_beside_another_is_refused_unless_the_application_says_so()
    {
        await App.Run(Stage.Old, static old => old.Counter("kept").Add(1));
        var mistyped = App with { Service = "mistyped" + App.Service };
        await mistyped.Run(Stage.Old, static _ => Task.CompletedTask);

        var refusal = await Refusal(Stage.In, mistyped);

        Assert.Contains($"but they have states of '{App.Service}'", refusal, StringComparison.Ordinal);
        Assert.Contains(refusal, (await mistyped.DryRun()).Problems);
        await mistyped.Abandoning(refusal).Run(Stage.In, static async empty => Assert.Equal(0, (await empty.Finish()).Total));
    }

    [Fact]
    public async Task A_dry_run_beside_the_old_release_finds_duplicates_and_a_small_quota_and_changes_nothing()
    {
        await using var small = await Server.Start(Product.Granary, Cancellation, "--engine=memory", "--quota-backend-bytes=1MiB");
        await using var old = await App.Start(Stage.Old);
        await Task.WhenAll(old.Counter("one").Add(1), old.Counter("twin").Add(1), old.Counter("two").Add(2));
        await old.Grains.GetGrain<IBinderGrain>("large").Fill(1 << 20);
        var before = await App.Old.Dump(withMembership: false);

        var sound = await App.DryRun();
        var report = await (App with { Store = small.Address }).DryRun(static silo =>
            silo.AddGranaryIndex<CounterGrain.Count>("number", static count => count.Number, unique: true));

        Assert.Equal((4, 4, 0), (sound.Total, sound.Moved, sound.Problems.Count));
        Assert.Contains("FinishAsync will take about 1 s", sound.ToString(), StringComparison.Ordinal);
        Assert.Collection(
            report.Problems,
            static problem => Assert.Matches("would have 1 duplicates, such as in .*twin", problem),
            static problem => Assert.Contains("need a quota of 2 MiB, and has 1.", problem, StringComparison.Ordinal));
        Assert.Equal(before, await App.Old.Dump(withMembership: false));
        await using var store = new GranaryClient(App.Store);
        Assert.Empty((await store.RangeAsync(KeyRange.Prefix(App.Prefix), cancellationToken: Cancellation)).KeyValues);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_full_store_still_allows_clears_and_the_way_back()
    {
        await using var small = await Server.Start(
            Product.Granary, Cancellation, "--quota-backend-bytes=1MiB", "--auto-compaction-mode=adaptive");
        await using var store = new GranaryClient(small.Address);
        var full = App with { Store = small.Address };
        await App.Run(Stage.Old, static old => Task.WhenAll(
            ((string[])["moved", "unmoved", "kept", "later", "changed"]).Select(key => old.Counter(key).Add(1))));
        await using (var moving = await full.Start(Stage.In))
        {
            await Task.WhenAll(moving.Values("moved"), moving.Counter("changed").Add(1));
            await Fill(store);
            Assert.Equal((int[])[1, 1], await moving.Values("kept", "later"));
            await moving.Counter("unmoved").Clear();
            await moving.Counter("moved").Clear();

            await store.DeleteAsync(KeyRange.Prefix("filler/"), cancellationToken: Cancellation);
            Assert.Equal(2, await moving.Counter("later").Add(1));
            await Fill(store);
        }

        await using var back = await full.Start(Stage.Back);
        Assert.Equal((int[])[0, 0, 1, 2, 2], await back.Values("moved", "unmoved", "kept", "later", "changed"));
    }

    [Fact]
    public async Task Old_and_new_silos_do_not_serve_together_except_in_a_rehearsal()
    {
        await using var scratch = await Server.Start(Product.Granary, Cancellation, "--engine=memory");
        var rehearsal = App with { Store = scratch.Address };
        await using (var old = await App.Start(Stage.Old))
        {
            await old.Counter("kept").Add(1);
            Assert.Contains("must not serve together", await Refusal(Stage.In), StringComparison.Ordinal);
            await using var rehearsing = await rehearsal.Start(Stage.Rehearsal);
            Assert.Equal(2, await rehearsing.Counter("kept").Add(1));
            Assert.Equal(1, await old.Counter("kept").Value());
        }

        Assert.Contains("used for a rehearsal", await Refusal(Stage.In, rehearsal), StringComparison.Ordinal);
        Assert.Contains("used for a rehearsal", await Refusal(Stage.Back, rehearsal), StringComparison.Ordinal);
        await using var moving = await App.Start(Stage.In, static silo => silo.Configure<ClusterMembershipOptions>(static options =>
        {
            options.IAmAliveTablePublishTimeout = TimeSpan.FromMilliseconds(500);
            options.NumMissedTableIAmAliveLimit = 200;
        }));
        var health = moving.Host.Services.GetRequiredService<HealthCheckService>();
        Assert.Equal(HealthStatus.Healthy, (await health.CheckHealthAsync(Cancellation)).Status);
        await using (var late = await App.Start(Stage.Old))
        {
            await late.Counter("kept").Add(1);
            await AwaitUnhealthy("Old silos are running");
            Assert.Contains("must not serve together", await Refusal(Stage.In), StringComparison.Ordinal);
        }

        await AwaitUnhealthy("has been used since the move began");

        Task AwaitUnhealthy(string reason) => Eventually.Holds(
            reason,
            async () => (await health.CheckHealthAsync(Cancellation)).Entries["granary-move"] is { Status: HealthStatus.Unhealthy } entry
                && entry.Description!.Contains(reason, StringComparison.Ordinal),
            Generous,
            Cancellation);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task An_outage_of_the_old_database_fails_only_the_grains_that_have_not_moved()
    {
        await using (var old = await App.Start(Stage.Old))
        {
            await Task.WhenAll(old.Counter("moved").Add(1), old.Counter("waiting").Add(2));
        }

        await using var moving = await App.Start(Stage.In);
        using var reads = new OldReads(moving.Host.Services.GetRequiredService<IMeterFactory>());
        await moving.Counter("moved").Rest();
        await moving.Counter("new").Rest();
        await KillDatabase();

        await Assert.ThrowsAnyAsync<Exception>(() => moving.Storage.ReadStateAsync(
            "count", moving.Counter("waiting").GetGrainId(), new GrainState<CounterGrain.Count>()));
        Assert.Equal(2, await moving.Counter("moved").Add(1));
        Assert.Equal(["found", "missing", "failed"], reads.Results);
        Assert.Equal((1, 1), (App.Log.CountOf("is still needed"), App.Log.CountOf("Cannot read the state of counter/waiting")));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Two_silos_that_race_for_each_state_agree_on_one_successor()
    {
        var keys = Enumerable.Range(0, 50).Select(static i => $"race-{i}").ToArray();
        await using (var old = await App.Start(Stage.Old))
        {
            await Task.WhenAll(keys.Select(key => old.Counter(key).Add(1)));
            await Task.WhenAll(keys.Select(key => old.Reminded($"reminded-{key}").Begin(Hour)));
        }

        var starts = await Task.WhenAll(App.Start(Stage.In), App.Start(Stage.In));
        await using (var first = starts[0])
        await using (var second = starts[1])
        {
            await Task.WhenAll(keys.SelectMany(key => starts.Select(silo => Increment(silo, silo.Counter(key).GetGrainId()))));
        }

        starts = await Task.WhenAll(App.Start(Stage.Back), App.Start(Stage.Back));
        await using var one = starts[0];
        await using var other = starts[1];
        Assert.All(await one.Values(keys), static value => Assert.Equal(3, value));
        Assert.Equal(keys.Length, (await other.RemindedKeys()).Length);
        Assert.Equal(1, App.Log.CountOf("Copying states to the old provider 'Default' is complete"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_kill_after_each_step_loses_nothing()
    {
        await using (var old = await App.Start(Stage.Old))
        {
            await Task.WhenAll(old.Counter("changed").Add(1), old.Counter("cleared").Add(1), old.Counter("unread").Add(1));
            await Task.WhenAll(old.Reminded("ended").Begin(Hour), old.Reminded("kept").Begin(Hour));
        }

        // The record, the reminders and their mark; two moves, a write, a tombstone and a deletion; two changes of reminders.
        Assert.InRange(await CountKills(Stage.In), 10, 11);

        // The model with the old providers, the record, a clear, a write, two changes of reminders, and the completion.
        Assert.Equal(7, await CountKills(Stage.Back));
        await using var again = await App.Start(Stage.Old);
        Assert.Equal((int[])[2, 0, 1], await again.Values("changed", "cleared", "unread"));
        Assert.Equal(["begun", "kept"], await again.RemindedKeys());
    }

    protected abstract Task<OldDatabase> StartDatabase();

    protected abstract Task KillDatabase();

    protected async Task<string> Refusal(Stage stage, MovingApplication? application = null, Action<ISiloBuilder>? configure = null) =>
        (await Assert.ThrowsAsync<OrleansConfigurationException>(() => (application ?? App).Start(stage, configure))).Message;

    private static IListenerGrain Listener(RunningSilo silo) => silo.Grains.GetGrain<IListenerGrain>("listener");

    private static ILedgerGrain Ledger(RunningSilo silo) => silo.Grains.GetGrain<ILedgerGrain>("ledger");

    private static Task Book(RunningSilo silo, int transfer) => silo.Host.Services.GetRequiredService<ITransactionClient>()
        .RunTransaction(TransactionOption.Create, () => silo.Grains.GetGrain<IAccountGrain>(2).Book(transfer));

    private static async Task AwaitTick(RunningSilo silo)
    {
        var ticks = await silo.Reminded("ticking").Count();
        await Eventually.Holds("the reminder ticks", async () => await silo.Reminded("ticking").Count() > ticks, Generous, Cancellation);
    }

    private static async Task AwaitDelivery(RunningSilo silo, int expectedSum)
    {
        await Listener(silo).Publish(5);
        await Eventually.Holds("the item arrives", async () => await Listener(silo).Sum() == expectedSum, Generous, Cancellation);
    }

    // Until not even the smallest key fits.
    private static async Task Fill(GranaryClient store)
    {
        for (var bytes = 1 << 16; bytes > 0;)
        {
            try
            {
                await store.PutAsync($"filler/{Guid.NewGuid():N}", RandomNumberGenerator.GetBytes(bytes), cancellationToken: Cancellation);
            }
            catch (GranaryException full) when (full.Reason == FailureReason.StoreFull)
            {
                bytes /= 4;
            }
        }
    }

    // As a duplicate activation would, which Orleans replaces after a conflict.
    private static async Task Increment(RunningSilo silo, GrainId grain)
    {
        var state = new GrainState<CounterGrain.Count>();
        await silo.Storage.ReadStateAsync("count", grain, state);
        state.State!.Number++;
        try
        {
            await silo.Storage.WriteStateAsync("count", grain, state);
        }
        catch (InconsistentStateException)
        {
            await Increment(silo, grain);
        }
    }

    private async Task<int> CountKills(Stage stage)
    {
        await using var store = new GranaryClient(App.Store);
        var arguments = KilledMove.Arguments(App, stage, LoopbackPorts.Take());
        for (var kills = 0; kills < 20; kills++)
        {
            var run = await Tool.End(Tool.Start(EntryPoint.Program, arguments), Cancellation);
            if (run.ExitCode != KilledExitCode)
            {
                Assert.True(run.ExitCode == 0, run.All);
                return kills;
            }

            // Its lease would expire.
            await store.DeleteAsync(KeyRange.Prefix($"{App.Prefix}move/lock"), cancellationToken: Cancellation);
        }

        throw new InvalidOperationException("The move does not advance.");
    }
}
