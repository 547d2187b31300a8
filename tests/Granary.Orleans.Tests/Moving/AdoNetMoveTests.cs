using Orleans;
using Orleans.Runtime;
using static Granary.Orleans.Tests.Moving.MovingApplication;

namespace Granary.Orleans.Tests.Moving;

[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Postgres)]
public sealed class AdoNetMoveTests(BothServers servers) : MoveTests(servers)
{
    private PostgresServer _postgres = null!;

    public override ValueTask DisposeAsync() => _postgres.DisposeAsync();

    [Fact]
    public Task Random_steps_and_kills_serve_the_newest_data_or_are_refused() => new RandomMove(App, Seeds.Next()).Run();

    [Fact]
    public async Task A_row_moves_to_the_grain_that_its_key_and_type_show_and_otherwise_needs_the_application_to_choose()
    {
        var guid = Guid.NewGuid();
        await App.Run(Stage.Old, old => Task.WhenAll(Stocks(old).Append(Generic(old)).Select(static (stock, i) => stock.Set(i + 1))));
        await using (var moving = await App.Start(Stage.In))
        {
            var report = await moving.Move.MoveAllAsync(Cancellation);

            Assert.Equal(3, report.Moved);
            Assert.Equal(["crate/box", "state/42", "state/north"], report.RemainingStates.Keys.Order(StringComparer.Ordinal));
            Assert.Contains("Several grain classes", report.RemainingStates["state/north"], StringComparison.Ordinal);
            Assert.Contains("generic grain class", report.RemainingStates["crate/box"], StringComparison.Ordinal);
            await moving.Move.MoveAsync(new[] { Generic(moving).GetGrainId() }.ToAsyncEnumerable(), Cancellation);
        }

        await (App with { ChooseGrain = Choose }).Run(Stage.In, static moving => moving.Finish());
        await using var alone = await App.Start(Stage.Moved);
        var pieces = await Task.WhenAll(Stocks(alone).Append(Generic(alone)).Select(static stock => stock.Get()));
        Assert.Equal([1, 2, 3, 4, 5, 6], pieces);
        Assert.Equal(0, await alone.Grains.GetGrain<IShelfGrain>("north").Get());

        IStockGrain[] Stocks(RunningSilo silo) =>
        [
            silo.Grains.GetGrain<IPalletGrain>(-7),
            silo.Grains.GetGrain<IBinGrain>(guid),
            silo.Grains.GetGrain<IRackGrain>(7, "top"),
            silo.Grains.GetGrain<IShelfGrain>("0042"),
            silo.Grains.GetGrain<IYardGrain>("north"),
        ];

        static IStockGrain Generic(RunningSilo silo) => silo.Grains.GetGrain<ICrateGrain<int>>("box");

        static GrainId? Choose(IReadOnlyList<GrainId> likely) =>
            likely[0].Key.ToString() == "42" ? GrainId.Create("shelf", "0042") : GrainId.Create("yard", "north");
    }

    [Fact]
    public async Task A_read_by_a_grain_of_another_class_does_not_take_the_row_from_its_owner()
    {
        await App.Run(Stage.Old, static old => old.Grains.GetGrain<IYardGrain>("north").Set(7));
        await App.Run(Stage.In, static async moving =>
        {
            await moving.Grains.GetGrain<IShelfGrain>("north").Get();
            Assert.Contains("Call each likely grain", await moving.RefusedFinish(), StringComparison.Ordinal);
        });

        await (App with { ChooseGrain = static _ => GrainId.Create("yard", "north") }).Run(Stage.In, static moving => moving.Finish());

        await App.Run(Stage.Moved, static async alone => Assert.Equal(7, await alone.Grains.GetGrain<IYardGrain>("north").Get()));
    }

    [Fact]
    public async Task A_row_that_the_provider_does_not_read_does_not_move()
    {
        await App.Run(Stage.Old, static old => Task.WhenAll(old.Counter("twice").Add(1), old.Counter("hidden").Add(1)));
        await _postgres.Execute(
            """
            ALTER TABLE OrleansStorage DROP CONSTRAINT orleansstorage_pkey, ADD COLUMN Hash int DEFAULT 0;
            UPDATE OrleansStorage SET Hash = 1;
            ALTER TABLE OrleansStorage ADD UNIQUE (Hash, ServiceId, GrainTypeString, GrainIdN0, GrainIdN1, GrainIdExtensionString);
            UPDATE OrleansQuery SET QueryText = replace(QueryText, 'WHERE ServiceId', 'WHERE Hash = 0 AND ServiceId')
                WHERE QueryKey LIKE '%StorageKey';
            """,
            Cancellation);
        await App.Run(Stage.Old, static old => old.Counter("twice").Add(5));

        await using var moving = await App.Start(Stage.In);
        var report = await moving.Move.MoveAllAsync(Cancellation);

        Assert.Equal(1, report.Moved);
        Assert.Contains("does not find it", Assert.Single(report.RemainingStates).Value, StringComparison.Ordinal);
        Assert.Equal((int[])[5, 0], await moving.Values("twice", "hidden"));
    }

    [Fact]
    public async Task A_word_that_is_stored_as_a_number_is_offered_in_both_cases()
    {
        await App.Run(Stage.Old, static old => Task.WhenAll(((string[])["cafe", "a+b", "42"]).Select(key => old.Counter(key).Add(1))));
        var application = App with { ChooseGrain = static likely => likely.Where(IsCounter).ToList() is [var only] ? only : null };
        await using var moving = await application.Start(Stage.In);

        var report = await moving.Move.MoveAllAsync(Cancellation);

        Assert.Equal((1, 2), (report.Moved, report.Remaining));
        Assert.Contains("counter/CAFE or counter/cafe", string.Concat(report.RemainingStates.Values), StringComparison.Ordinal);

        static bool IsCounter(GrainId grain) => $"{grain.Type}" == "counter";
    }

    [Fact]
    public async Task The_way_back_refuses_states_that_would_share_a_row_before_it_writes_anything()
    {
        await App.Run(Stage.Old, static old => old.Counter("changed").Add(1));
        await App.Run(Stage.In, static moving =>
            Task.WhenAll([moving.Counter("changed").Add(1), .. Twins(moving).Select(static (stock, i) => stock.Set(i + 1))]));
        var before = await App.Old.Dump(withMembership: false);

        Assert.Contains("would store 2 states in a row that another", await Refusal(Stage.Back), StringComparison.Ordinal);

        Assert.Equal(before, await App.Old.Dump(withMembership: false));
        await App.Run(Stage.In, static moving => Task.WhenAll(Twins(moving)[0].Clear(), Twins(moving)[2].Set(4)));
        await using var back = await App.Start(Stage.Back);
        Assert.Equal((int[])[2, 2, 4, 4], await Task.WhenAll(Twins(back).Select(static stock => stock.Get())));

        static IStockGrain[] Twins(RunningSilo silo) =>
        [
            silo.Grains.GetGrain<IShelfGrain>("0042"),
            silo.Grains.GetGrain<IShelfGrain>("42"),
            silo.Grains.GetGrain<IShelfGrain>("north"),
            silo.Grains.GetGrain<IYardGrain>("north"),
        ];
    }

    protected override async Task<OldDatabase> StartDatabase()
    {
        _postgres = await PostgresServer.Start(Cancellation);
        await _postgres.MakeAdoNetTables(Cancellation);
        return new OldDatabase(ComparedStores.Kind.AdoNet, $"{_postgres.ConnectionString()};Maximum Pool Size=20");
    }

    protected override Task KillDatabase() => _postgres.Kill(Cancellation);
}
