using Granary.Orleans.Moving;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Persistence;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Storage;
using StackExchange.Redis;
using static Granary.Orleans.Tests.Moving.MovingApplication;

namespace Granary.Orleans.Tests.Moving;

[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Redis)]
public sealed class RedisMoveTests(BothServers servers) : MoveTests(servers)
{
    private RedisServer _redis = null!;

    public override ValueTask DisposeAsync() => _redis.DisposeAsync();

    [Fact]
    public async Task A_serializer_of_the_old_provider_must_be_given_to_both()
    {
        await using (var old = await App.Start(Stage.Old, UseBinaryInRedis))
        {
            await old.Counter("binary").Add(1);
        }

        var refusal = await Refusal(Stage.In, configure: UseBinaryInRedis);
        Assert.Contains(refusal, (await App.DryRun(UseBinaryInRedis)).Problems);
        await using var moving = await App.Start(Stage.In, static silo =>
        {
            UseBinaryInRedis(silo);
            silo.Services.AddKeyedSingleton<IGrainStorageSerializer, OrleansGrainStorageSerializer>("Default");
        });

        Assert.Contains("uses OrleansGrainStorageSerializer", refusal, StringComparison.Ordinal);
        Assert.Equal(1, (await moving.Finish()).Moved);
        Assert.Equal(1, await moving.Counter("binary").Value());

        static void UseBinaryInRedis(ISiloBuilder silo) => silo.Services.AddOptions<RedisStorageOptions>("Default").Configure<Serializer>(
            static (options, binary) => options.GrainStorageSerializer = new OrleansGrainStorageSerializer(binary));
    }

    [Fact]
    public async Task The_way_back_refuses_a_value_that_the_old_serializer_loses_until_that_is_accepted()
    {
        await (await App.Start(Stage.Old)).DisposeAsync();
        await using (var moving = await App.Start(Stage.In))
        {
            var usedUp = new GrainState<Storage.StateSerializerTests.Voucher>(new() { IsValid = false });
            await moving.Storage.WriteStateAsync("voucher", moving.Counter("v").GetGrainId(), usedUp);
        }

        var before = await App.Old.Dump(withMembership: false);

        var refusal = await Refusal(Stage.Back);

        Assert.Contains("voucher/counter/v/state. Nothing was copied", refusal, StringComparison.Ordinal);
        Assert.Equal(before, await App.Old.Dump(withMembership: false));
        await using var back = await App.Abandoning(refusal).Start(Stage.Back);
        Assert.NotEqual(before, await App.Old.Dump(withMembership: false));
    }

    [Fact]
    public async Task A_listing_fails_if_Redis_restarts_during_it()
    {
        await App.Run(Stage.Old, static old => Task.WhenAll(Enumerable.Range(0, 10).Select(i => old.Counter($"k{i}").Add(1))));
        await using var moving = await App.Start(Stage.In);
        var services = moving.Host.Services;
        var states = services.GetRequiredService<OldListings>().Known(services.GetRequiredService<MovedStorages>().Find("Default")!)!;
        Assert.Equal(10, await states.List(withPayloads: true, Cancellation).CountAsync(Cancellation));
        await using var rows = states.List(withPayloads: true, Cancellation).GetAsyncEnumerator(Cancellation);
        Assert.True(await rows.MoveNextAsync());

        await _redis.Kill(Cancellation);
        await _redis.StartAgain(Cancellation);

        await Assert.ThrowsAnyAsync<Exception>(async () =>
        {
            while (await rows.MoveNextAsync())
            {
            }
        });
    }

    [Fact]
    public async Task A_first_start_that_cannot_read_the_old_membership_table_names_the_remedy() =>
        Assert.Contains("remove the old clustering provider", await Refusal(Stage.In), StringComparison.Ordinal);

    [Fact]
    public Task Random_steps_and_kills_serve_the_newest_data_or_are_refused() => new RandomMove(App, Seeds.Next()).Run();

    [Fact]
    public async Task A_state_from_a_factory_moves_too_unless_its_key_is_ambiguous()
    {
        await App.Run(Stage.Old, static old => Task.WhenAll(Diary(old, "plain").Write(), Diary(old, "a/b").Write()));
        await using (var moving = await App.Start(Stage.In))
        {
            Assert.Contains("1 states remain, such as diary/a/b/pages", await moving.RefusedFinish(), StringComparison.Ordinal);
            await Diary(moving, "a/b").Read();
            Assert.Equal(4, (await moving.Finish()).Total);
        }

        await using var alone = await App.Start(Stage.Moved);
        Assert.Equal([(1, 2), (1, 2)], await Task.WhenAll(Diary(alone, "plain").Read(), Diary(alone, "a/b").Read()));
    }

    [Fact]
    public async Task A_provider_that_cannot_be_listed_needs_the_list_of_its_grains_and_an_empty_database_to_return_to()
    {
        await App.Run(Stage.Old, static old => Task.WhenAll(old.Counter("a").Add(1), old.Counter("b").Add(1)), UseOwnKeys("first"));
        await App.Run(Stage.In, static _ => Task.CompletedTask, UseOwnKeys("first"));
        await App.Run(Stage.Old, static old => old.Counter("a").Add(1), UseOwnKeys("first"));
        Assert.Contains("Attempt to 2", await Refusal(Stage.In, configure: UseOwnKeys("first")), StringComparison.Ordinal);
        await using (var moving = await (App with { Attempt = 2 }).Start(Stage.In, UseOwnKeys("first")))
        {
            GrainId[] counters = [moving.Counter("a").GetGrainId(), moving.Counter("b").GetGrainId()];
            GrainId[] withOthers = [.. counters, GrainId.Create("unknown", "1"), Diary(moving, "d").GetGrainId()];
            Assert.Contains("Pass the IDs of all its grains", await moving.RefusedFinish(), StringComparison.Ordinal);
            var failure = await Assert.ThrowsAsync<InvalidOperationException>(
                () => moving.Move.FinishAsync(withOthers.ToAsyncEnumerable(), Cancellation));
            Assert.Contains("unknown/1: No grain class", failure.Message, StringComparison.Ordinal);
            Assert.Contains("diary/d: No grain class", failure.Message, StringComparison.Ordinal);
            await moving.Move.FinishAsync(counters.ToAsyncEnumerable(), Cancellation);
        }

        await App.Run(Stage.Moved, static alone => alone.Counter("b").Clear());
        var refusal = await Refusal(Stage.Back, configure: UseOwnKeys("first"));
        Assert.Contains("Move back to an empty database", refusal, StringComparison.Ordinal);
        await using var back = await App.Abandoning(refusal).Start(Stage.Back, UseOwnKeys("second"));
        Assert.Equal((int[])[2, 0], await back.Values("a", "b"));

        static Action<ISiloBuilder> UseOwnKeys(string database) => silo => silo.Services.Configure<RedisStorageOptions>(
            "Default", options => options.GetStorageKey = (name, grain) => $"{database}:{name}:{grain}");
    }

    [Fact]
    public async Task An_expiry_and_the_Redis_directory_are_reported_by_a_dry_run_and_refused_at_the_cut_over()
    {
        await App.Run(Stage.Old, static old => old.Counter("kept").Add(1), UseBoth);

        var report = await App.DryRun(UseBoth);

        Assert.Collection(
            report.Problems,
            static problem => Assert.Contains("'Default' has EntryExpiry", problem, StringComparison.Ordinal),
            static problem => Assert.Contains("with UseGranaryGrainDirectoryAsDefault()", problem, StringComparison.Ordinal));
        Assert.Equal(string.Join('\n', report.Problems), await Refusal(Stage.In, configure: UseBoth));
        await using var moving = await App.Start(Stage.In, static silo => silo.UseGranaryGrainDirectoryAsDefault());
        Assert.Equal(1, await moving.Counter("kept").Value());

        void UseBoth(ISiloBuilder silo) => silo
            .UseRedisGrainDirectoryAsDefault(options => options.ConfigurationOptions = ConfigurationOptions.Parse(App.Old.Connection))
            .Services.Configure<RedisStorageOptions>("Default", static options => options.EntryExpiry = TimeSpan.FromHours(1));
    }

    [Fact]
    public async Task A_named_storage_can_follow_a_finished_move_and_needs_a_successor()
    {
        await App.Run(Stage.Old, static old => Task.WhenAll(old.Counter("first").Add(1), Basket(old).Add()), AddBaskets);
        Assert.Contains("AddGranaryGrainStorage(\"baskets\")", (await App.DryRun(AddBaskets)).ToString(), StringComparison.Ordinal);

        // The storage that stays shares the database, and its writes are no rollback.
        var narrow = App with { Storages = ["Default", "PubSubStore"] };
        await narrow.Run(Stage.In, static moving => Basket(moving).Add(), AddBaskets);
        await narrow.Run(Stage.In, static async moving => Assert.Equal(1, (await moving.Finish()).Total), AddBaskets);
        await App.Run(Stage.In, static async moving => Assert.Equal(1, (await moving.Finish()).Total), AddBaskets);

        Assert.Contains("Add AddGranaryGrainStorage(\"baskets\")", await Refusal(Stage.Moved), StringComparison.Ordinal);
        Assert.Contains("old provider's outdated data", await Refusal(Stage.In, narrow, AddBaskets), StringComparison.Ordinal);
        await using var alone = await App.Start(Stage.Moved, static silo => silo.AddGranaryGrainStorage("baskets"));
        Assert.Equal(3, await Basket(alone).Add());

        void AddBaskets(ISiloBuilder silo) =>
            silo.AddRedisGrainStorage("baskets", options => options.ConfigurationOptions = ConfigurationOptions.Parse(App.Old.Connection));

        static IBasketGrain Basket(RunningSilo silo) => silo.Grains.GetGrain<IBasketGrain>("basket");
    }

    [Fact]
    public async Task A_storage_whose_old_provider_is_dropped_neither_moves_into_another_nor_starts_empty()
    {
        var redis = ConfigurationOptions.Parse(App.Old.Connection);
        await App.Run(Stage.Old, static old => old.Grains.GetGrain<IBasketGrain>("basket").Add(), silo =>
            silo.AddRedisGrainStorage("baskets", options => options.ConfigurationOptions = redis));
        await App.Run(Stage.In, static async moving =>
            Assert.Contains("storage 'baskets', which has no such provider", await moving.RefusedFinish(), StringComparison.Ordinal));
        await (App with { Abandoned = ["states/basket/"] }).Run(Stage.In, static moving => moving.Finish());

        var refusal = await Refusal(Stage.Moved, configure: static silo => silo.AddGranaryGrainStorage("baskets"));

        await using var store = new GranaryClient(App.Store);
        await store.DeleteAsync(refusal.Split("delete the key ")[1].TrimEnd('.'), cancellationToken: Cancellation);
        await using var alone = await App.Start(Stage.Moved, static silo => silo.AddGranaryGrainStorage("baskets"));
        Assert.Equal(1, await alone.Grains.GetGrain<IBasketGrain>("basket").Add());
    }

    [Fact]
    public async Task A_move_that_has_finished_with_an_empty_database_starts_over_with_the_right_one()
    {
        await App.Run(Stage.Old, static old => old.Counter("kept").Add(1));
        Assert.Contains("'Default' has no states", (await App.DryRun(UseEmptyDatabase)).ToString(), StringComparison.Ordinal);
        await App.Run(Stage.In, static moving => moving.Finish(), UseEmptyDatabase);

        Assert.Contains("or has another connection", await Refusal(Stage.In), StringComparison.Ordinal);

        await (App with { Attempt = 2 }).Run(Stage.In, static async moving => Assert.Equal(1, await moving.Counter("kept").Value()));
    }

    [Fact]
    public async Task The_way_back_to_an_empty_database_must_be_confirmed()
    {
        await App.Run(Stage.Old, static old => old.Counter("changed").Add(1));
        await App.Run(Stage.In, static moving => Task.WhenAll(moving.Counter("changed").Add(1), moving.Finish()));

        var refusal = await Refusal(Stage.Back, configure: UseEmptyDatabase);

        Assert.Contains("is empty, but had data when the move began", refusal, StringComparison.Ordinal);
        await using var back = await App.Abandoning(refusal).Start(Stage.Back, UseEmptyDatabase);
        Assert.Equal(2, await back.Counter("changed").Value());
    }

    [Fact]
    public async Task A_move_does_not_finish_after_an_old_silo_has_written_beside_it()
    {
        await App.Run(Stage.Old, static old => old.Counter("split").Add(1));
        await using var moving = await App.Start(Stage.In);
        await moving.Counter("split").Add(1);

        await App.Run(Stage.Old, static old => old.Counter("split").Add(10));

        Assert.Contains("has been used since the move began", await moving.RefusedFinish(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_rollback_is_noticed_although_it_had_another_ClusterId()
    {
        await App.Run(Stage.Old, static old => old.Counter("changed").Add(1));
        await App.Run(Stage.In, static moving => moving.Values("changed"));

        await App.Run(Stage.Old, static old => old.Counter("changed").Add(1), static silo =>
            silo.Configure<ClusterOptions>(static options => options.ClusterId = "green"));

        Assert.Contains("as after a rollback", await Refusal(Stage.In), StringComparison.Ordinal);
        Assert.Contains("the copy would overwrite it", await Refusal(Stage.Back), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_rollback_is_noticed_in_a_move_that_the_last_release_has_begun()
    {
        await App.Run(Stage.Old, static old => old.Counter("changed").Add(1));
        await App.Run(Stage.In, static moving => moving.Values("changed"));
        await using var store = new GranaryClient(App.Store);
        await store.DeleteAsync($"{App.Prefix}move/record", cancellationToken: Cancellation);
        await App.Run(Stage.Old, static old => old.Counter("changed").Add(1));

        Assert.Contains("Attempt to 2", await Refusal(Stage.In), StringComparison.Ordinal);
        await (App with { Attempt = 2 }).Run(Stage.In, static async moving => Assert.Equal(2, await moving.Counter("changed").Value()));
    }

    protected override async Task<OldDatabase> StartDatabase()
    {
        _redis = await RedisServer.Start(Cancellation);
        return new OldDatabase(ComparedStores.Kind.Redis, $"127.0.0.1:{_redis.Port}");
    }

    protected override Task KillDatabase() => _redis.Kill(Cancellation);

    private static IDiaryGrain Diary(RunningSilo silo, string key) => silo.Grains.GetGrain<IDiaryGrain>(key);

    private void UseEmptyDatabase(ISiloBuilder silo) => silo.Services.Configure<RedisStorageOptions>(
        "Default", options => options.ConfigurationOptions = ConfigurationOptions.Parse($"{App.Old.Connection},defaultDatabase=1"));
}
