using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;
using Orleans.Streams;
using static Granary.Orleans.Tests.Moving.MovingApplication;

namespace Granary.Orleans.Tests.Moving;

/// <summary>A move between two Granary stores, and the rules that do not depend on the old database.</summary>
public sealed class GranaryMoveTests(BothServers servers) : MoveTests(servers)
{
    private Server _old = null!;

    public override ValueTask DisposeAsync() => _old.DisposeAsync();

    [Fact]
    public async Task The_way_back_takes_the_type_of_an_undeclared_state_from_the_store_or_names_its_key()
    {
        var kept = GrainId.Create("gone", "kept");
        var cleared = GrainId.Create("gone", "cleared");
        var untyped = GrainId.Create("gone", "untyped");
        await using (var old = await App.Start(Stage.Old))
        {
            await old.Storage.WriteStateAsync("s", cleared, new GrainState<int>(1));
        }

        await using (var moving = await App.Start(Stage.In))
        {
            await moving.Storage.WriteStateAsync("s", kept, new GrainState<CounterGrain.Count>(new() { Number = 4 }));
            await moving.Storage.WriteStateAsync("s", untyped, new GrainState<int>(1));
            await moving.Storage.ClearStateAsync("s", cleared, await Read<int>(moving, cleared));
        }

        var failure = await Assert.ThrowsAsync<InvalidOperationException>(() => App.Start(Stage.Back));
        Assert.Contains("gone/untyped/state: No grain class", failure.Message, StringComparison.Ordinal);
        await using var store = new GranaryClient(App.Store);
        await store.DeleteAsync($"{App.Prefix}storage/Default/s/{untyped}/state", cancellationToken: Cancellation);
        await using var back = await App.Start(Stage.Back);

        Assert.Equal(4, (await Read<CounterGrain.Count>(back, kept)).State!.Number);
        Assert.False((await Read<int>(back, cleared)).RecordExists);
    }

    [Fact]
    public async Task Neither_direction_starts_beside_a_silo_that_Granarys_membership_table_lists()
    {
        await using var serving = await App.Start(Stage.Moved);

        Assert.Contains("must not serve together", await Refusal(Stage.In), StringComparison.Ordinal);
        Assert.Contains("must not serve together", await Refusal(Stage.Back), StringComparison.Ordinal);
        var table = await serving.Host.Services.GetRequiredService<IMembershipTable>().ReadAllAsync(Cancellation);
        Assert.Single(table.Members);
    }

    [Fact]
    public async Task A_move_that_would_move_nothing_is_refused()
    {
        var none = await Failure<OrleansConfigurationException>(static silo => silo.AddMemoryGrainStorageAsDefault().MoveToGranary());
        var misnamed = await Failure<OrleansConfigurationException>(static silo => silo.MoveToGranary(move => move.Storages.Add("a")));
        var replaced = await Failure<OptionsValidationException>(static silo => silo.MoveToGranary().UseInMemoryReminderService());
        var unnamed = await Refusal(Stage.In, configure: static silo => silo.AddMemoryGrainStorage("other").Services
            .AddSingleton(static services => services.GetRequiredKeyedService<IGrainStorage>("other")));

        Assert.StartsWith("The default storage MemoryGrainStorage has no name", unnamed, StringComparison.Ordinal);
        Assert.StartsWith("There is no old provider", none, StringComparison.Ordinal);
        Assert.StartsWith("The grain storage 'a' has no old provider", misnamed, StringComparison.Ordinal);
        Assert.StartsWith("A provider is registered after", replaced, StringComparison.Ordinal);

        async Task<string> Failure<T>(Action<ISiloBuilder> configure)
            where T : Exception => (await Assert.ThrowsAsync<T>(() => App.Start(Stage.Moved, configure))).Message;
    }

    [Fact]
    public async Task Neither_direction_leaves_queued_items_behind_unless_they_are_abandoned()
    {
        await using (var old = await App.Start(Stage.Old, AddIdleQueues))
        {
            await Task.WhenAll(old.Counter("kept").Add(1), Publish(old));
        }

        var refusal = await Refusal(Stage.In);
        Assert.Contains("would stay behind in the old store", refusal, StringComparison.Ordinal);
        await App.Abandoning(refusal).Run(Stage.In, Publish, AddIdleQueues);
        Assert.Contains("would stay behind in Granary", await Refusal(Stage.Back), StringComparison.Ordinal);
        await App.Abandoning(refusal).Run(Stage.Back, static async back => Assert.Equal(1, await back.Counter("kept").Value()));

        static void AddIdleQueues(ISiloBuilder silo) => silo.AddGranaryQueueStreams("idle").Services.Configure<StreamLifecycleOptions>(
            "idle", static options => options.StartupState = StreamLifecycleOptions.RunState.AgentsStopped);

        static Task Publish(RunningSilo silo) =>
            silo.Host.Services.GetRequiredService<IClusterClient>().GetStreamProvider("idle").GetStream<int>("numbers", "a").OnNextAsync(1);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task An_item_with_a_due_time_is_not_left_behind_either()
    {
        await App.Run(Stage.In, static moving => moving.Counter("new").Add(1));
        await using var store = new GranaryClient(App.Store);
        await store.PutAsync($"{App.Prefix}due/items/1", "", cancellationToken: Cancellation);

        Assert.Contains("due/items/1", await Refusal(Stage.Back), StringComparison.Ordinal);
    }

    protected override async Task<OldDatabase> StartDatabase()
    {
        _old = await Server.Start(Product.Granary, Cancellation, "--engine=memory");
        return new OldDatabase(ComparedStores.Kind.Granary, _old.Address);
    }

    protected override async Task KillDatabase() => await _old.Stop(Cancellation);

    private static async Task<GrainState<T>> Read<T>(RunningSilo silo, GrainId grain)
    {
        var state = new GrainState<T>();
        await silo.Storage.ReadStateAsync("s", grain, state);
        return state;
    }
}
