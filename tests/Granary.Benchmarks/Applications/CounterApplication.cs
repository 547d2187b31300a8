using System.Security.Cryptography;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Orleans.Providers;
using Orleans.Runtime;
using Orleans.Storage;
using StackExchange.Redis;

namespace Granary.Benchmarks.Applications;

/// <summary>The program of an <see cref="Instance"/>: counters in grains, on Redis if that is configured, or else on Granary.</summary>
internal static class CounterApplication
{
    public static async Task<int> Run(string[] settings)
    {
        var builder = WebApplication.CreateBuilder(settings);
        builder.Logging.SetMinimumLevel(LogLevel.Warning).AddFilter("Granary", LogLevel.Information);
        builder.UseOrleans(silo => _ = builder.Configuration["Redis"] is { } redis ? UseRedis(silo, redis) : silo.UseGranary());
        builder.Services.AddHealthChecks();
        var app = builder.Build();
        var grains = app.Services.GetRequiredService<IGrainFactory>();
        app.MapHealthChecks("/health");
        app.MapPost("/add", (long[] keys) => Task.WhenAll(keys.Select(key => OrFailed(grains.GetGrain<ICounterGrain>(key).Add()))));
        app.MapPost("/get", (long[] keys) => Task.WhenAll(keys.Select(key => grains.GetGrain<ICounterGrain>(key).Get())));
        app.MapPost("/fill", (long[] range) => Fill(app.Services, range[0], range[1]));
        await app.RunAsync();
        return 0;
    }

    private static ISiloBuilder UseRedis(ISiloBuilder silo, string endpoint) => silo
        .UseRedisClustering(endpoint)
        .AddRedisGrainStorageAsDefault(storage => storage.ConfigurationOptions = ConfigurationOptions.Parse(endpoint));

    private static async Task<long> OrFailed(Task<long> call)
    {
        await ((Task)call).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return call.IsCompletedSuccessfully ? await call : -1;
    }

    // It activates no grain, so the memory is the store's.
    private static async Task<long[]> Fill(IServiceProvider services, long first, long end)
    {
        var storage = services.GetRequiredKeyedService<IGrainStorage>(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME);
        var grains = services.GetRequiredService<IGrainFactory>();
        await Parallel.ForAsync(first, end, new ParallelOptions { MaxDegreeOfParallelism = 400 }, async (key, _) =>
        {
            var state = new GrainState<Counter>(new Counter { Bytes = RandomNumberGenerator.GetBytes(Counter.PayloadBytes) });
            await storage.WriteStateAsync("state", grains.GetGrain<ICounterGrain>(key).GetGrainId(), state);
        });
        return [];
    }
}
