using Granary.Replication.Roles;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;
using StackExchange.Redis;

namespace Granary.Benchmarks.Providers;

/// <summary>Redis with two replicas, whose grain storage acknowledges a write once one of them has it.</summary>
internal sealed class ReplicatedRedis : IAsyncDisposable
{
    private const string Inner = "unconfirmed";

    private readonly List<RedisServer> _servers = [];
    private ConnectionMultiplexer? _connection;

    public async Task Start(CancellationToken cancellationToken)
    {
        while (_servers.Count < 3)
        {
            _servers.Add(await RedisServer.Start(cancellationToken));
        }

        foreach (var replica in _servers.Skip(1))
        {
            await using var admin = await ConnectionMultiplexer.ConnectAsync($"127.0.0.1:{replica.Port},allowAdmin=true");
            await admin.GetDatabase().ExecuteAsync("REPLICAOF", "127.0.0.1", _servers[0].Port);
        }

        _connection = await ConnectionMultiplexer.ConnectAsync($"127.0.0.1:{_servers[0].Port}");
        await Eventually.Holds("both follow", async () => await Wait(replicas: 2) == 2, TimeSpan.FromMinutes(1), cancellationToken);
    }

    public void AddTo(ISiloBuilder silo)
    {
        silo.AddRedisGrainStorage(Inner, storage =>
        {
            storage.ConfigurationOptions = ConfigurationOptions.Parse(_connection!.Configuration);
            storage.CreateMultiplexer = _ => Task.FromResult<(IConnectionMultiplexer, bool)>((_connection, true));
        });
        silo.Services.AddKeyedSingleton<IGrainStorage>(OrleansProviders.Name, (services, _) =>
            new ConfirmedStorage(services.GetRequiredKeyedService<IGrainStorage>(Inner), new SharedRounds(Confirm)));
    }

    public async ValueTask DisposeAsync()
    {
        _connection?.Dispose();
        foreach (var server in _servers)
        {
            await server.DisposeAsync();
        }
    }

    private async Task Confirm() => ArgumentOutOfRangeException.ThrowIfZero(await Wait(replicas: 1));

    private async Task<int> Wait(int replicas) => (int)await _connection!.GetDatabase().ExecuteAsync("WAIT", replicas, 2000);

    // WAIT covers all earlier writes of its connection, and blocks the later ones. So concurrent writes share one.
    private sealed class ConfirmedStorage(IGrainStorage inner, SharedRounds waits) : IGrainStorage
    {
        public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
            inner.ReadStateAsync(stateName, grainId, grainState);

        public async Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
        {
            await inner.WriteStateAsync(stateName, grainId, grainState);
            await waits.Join();
        }

        public async Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
        {
            await inner.ClearStateAsync(stateName, grainId, grainState);
            await waits.Join();
        }
    }
}
