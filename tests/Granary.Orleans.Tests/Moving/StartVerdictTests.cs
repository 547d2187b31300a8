using Granary.Orleans.Moving.Phases;
using Orleans.Hosting;
using Orleans.Runtime;
using StackExchange.Redis;
using static Granary.Orleans.Tests.Moving.MovingApplication;

namespace Granary.Orleans.Tests.Moving;

/// <summary>Each cell of the move's state machine, with a real start on a store that real steps have brought into the phase.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Redis)]
public sealed class StartVerdictTests(BothServers servers)
{
    private const string Used = "Rehearse with an empty store";
    private const string Rehearsed = "used for a rehearsal";
    private const string Unfinished = "is not finished";
    private const string Outdated = "old provider's outdated data";
    private const string Successor = "Add AddGranaryGrainStorage";
    private const string Left = "has left this store";
    private const string Unchecked = "did not record whether they were cleared";

    // The columns are the roles. A cell is a refusal, or else the count that the silo serves: each step before has added one to it.
    private static readonly Dictionary<MovePhase, string[]> Expected = new()
    {
        [MovePhase.None] = ["1", "1", "nothing to move back", "0", "1", "starts"],
        [MovePhase.Excluded] = ["2", "2", "nothing to move back", "has left out", "2", "starts"],
        [MovePhase.Native] = ["both stores have data", Used, "would overwrite it", "1", "1", "starts"],
        [MovePhase.Rehearsal] = [Rehearsed, "2", Rehearsed, Rehearsed, "1", "starts"],
        [MovePhase.Moving] = ["2", Used, "2", Unfinished, Outdated, Unfinished],
        [MovePhase.Finished] = ["2", Used, "2", "2", Outdated, Successor],
        [MovePhase.Alone] = ["3", Used, "3", "3", Outdated, Successor],
        [MovePhase.Unchecked] = ["2", Used, Unchecked, "2", Outdated, Successor],
        [MovePhase.Left] = [Left, Used, "3", Left, "3", "starts"],
    };

    public static TheoryData<string> Phases => [.. Enum.GetNames<MovePhase>()];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Phases))]
    public async Task Each_start_serves_the_newest_data_or_is_refused(string name)
    {
        var phase = Enum.Parse<MovePhase>(name);
        await using var redis = await RedisServer.Start(Cancellation);
        var database = new OldDatabase(ComparedStores.Kind.Redis, $"127.0.0.1:{redis.Port}") { Storages = [] };
        foreach (var role in Enum.GetValues<ProviderRole>())
        {
            var service = $"{Guid.NewGuid():N}";
            var app = new MovingApplication(database, servers.Of(Product.Granary).Address, service) { Storages = ["baskets"] };
            await Prepare(app, phase);

            var outcome = await Outcome(app, role);

            var expected = Expected[phase][(int)role];
            var isExpected = expected.Length == 1 ? outcome == expected : outcome.Contains(expected, StringComparison.Ordinal);
            Assert.True(isExpected, $"{phase}, {role}: expected '{expected}', but the outcome is '{outcome}'.");
        }
    }

    private static async Task Prepare(MovingApplication app, MovePhase phase)
    {
        await Step(ProviderRole.Other, static silo => Basket(silo, "unread").Add());
        await (phase switch
        {
            MovePhase.None => Task.CompletedTask,
            MovePhase.Excluded => MoveAnotherStorage(),
            MovePhase.Native => Step(ProviderRole.Granary),
            MovePhase.Rehearsal => Step(ProviderRole.Rehearsal),
            MovePhase.Finished or MovePhase.Alone => Step(ProviderRole.MoveIn, static silo => silo.Finish()),
            _ => Step(ProviderRole.MoveIn),
        });
        await (phase switch
        {
            MovePhase.Alone => Step(ProviderRole.Granary),
            MovePhase.Left => Step(ProviderRole.MoveBack),
            MovePhase.Unchecked => FinishAsLastRelease(),
            _ => Task.CompletedTask,
        });

        async Task Step(ProviderRole role, Func<RunningSilo, Task>? more = null)
        {
            await using var silo = await Start(app, role);
            await Basket(silo).Add();
            await (more?.Invoke(silo) ?? Task.CompletedTask);
        }

        async Task MoveAnotherStorage()
        {
            await using var silo = await Start(app with { Storages = ["unused"] }, ProviderRole.MoveIn);
            await Basket(silo).Add();
            await silo.Finish();
        }

        async Task FinishAsLastRelease()
        {
            await using var store = new GranaryClient(app.Store);
            await store.DeleteAsync($"{app.Prefix}move/record", cancellationToken: Cancellation);
            await store.PutAsync($"{app.Prefix}move/finished", "", cancellationToken: Cancellation);
        }
    }

    private static async Task<string> Outcome(MovingApplication app, ProviderRole role)
    {
        try
        {
            await using var silo = await Start(app, role);
            return role == ProviderRole.Missing ? "starts" : $"{await Basket(silo).Add() - 1}";
        }
        catch (OrleansConfigurationException refusal)
        {
            return refusal.Message;
        }
    }

    // Only the storage of the baskets differs, so the reminders and the default storages are Granary's throughout.
    private static Task<RunningSilo> Start(MovingApplication app, ProviderRole role)
    {
        var stage = role switch
        {
            ProviderRole.MoveIn => Stage.In,
            ProviderRole.Rehearsal => Stage.Rehearsal,
            ProviderRole.MoveBack => Stage.Back,
            _ => Stage.Moved,
        };
        var redis = ConfigurationOptions.Parse(app.Old.Connection);
        return app.Start(stage, silo =>
        {
            silo.UseGranaryClustering().UseGranaryReminderService().AddGranaryGrainStorageAsDefault().AddGranaryGrainStorage("PubSubStore");
            if (app.Storages is ["unused"])
            {
                silo.AddRedisGrainStorage("unused", options => options.ConfigurationOptions = redis);
            }

            _ = role switch
            {
                ProviderRole.Missing => silo,
                ProviderRole.Granary => silo.AddGranaryGrainStorage("baskets"),
                _ => silo.AddRedisGrainStorage("baskets", options => options.ConfigurationOptions = redis),
            };
        });
    }

    private static IBasketGrain Basket(RunningSilo silo, string key = "basket") => silo.Grains.GetGrain<IBasketGrain>(key);
}
