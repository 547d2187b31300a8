using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Hosting;
using Orleans.Persistence;
using Orleans.Serialization;
using Orleans.Storage;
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
        await using var moving = await App.Start(Stage.In, static silo =>
        {
            UseBinaryInRedis(silo);
            silo.Services.AddKeyedSingleton<IGrainStorageSerializer, OrleansGrainStorageSerializer>("Default");
        });

        Assert.Contains("uses OrleansGrainStorageSerializer", refusal, StringComparison.Ordinal);
        Assert.Equal(1, await moving.Counter("binary").Value());

        static void UseBinaryInRedis(ISiloBuilder silo) => silo.Services.AddOptions<RedisStorageOptions>("Default").Configure<Serializer>(
            static (options, binary) => options.GrainStorageSerializer = new OrleansGrainStorageSerializer(binary));
    }

    [Fact]
    public async Task The_way_back_warns_of_a_value_that_the_old_serializer_loses()
    {
        await (await App.Start(Stage.Old)).DisposeAsync();
        await using (var moving = await App.Start(Stage.In))
        {
            var usedUp = new GrainState<Storage.StateSerializerTests.Voucher>(new() { IsValid = false });
            await moving.Storage.WriteStateAsync("voucher", moving.Counter("v").GetGrainId(), usedUp);
        }

        await using var back = await App.Start(Stage.Back);

        Assert.Equal(1, App.Log.CountOf("voucher/counter/v/state differently"));
    }

    [Fact]
    public async Task A_first_start_that_cannot_read_the_old_membership_table_names_the_remedy() =>
        Assert.Contains("remove the old clustering provider", await Refusal(Stage.In), StringComparison.Ordinal);

    protected override async Task<OldDatabase> StartDatabase()
    {
        _redis = await RedisServer.Start(Cancellation);
        return new OldDatabase(ComparedStores.Kind.Redis, $"127.0.0.1:{_redis.Port}");
    }

    protected override Task KillDatabase() => _redis.Kill(Cancellation);
}
