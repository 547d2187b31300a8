using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Storage;

namespace Granary.Orleans.Tests.Models;

/// <summary>Releases of an application in one process. Their grain classes are private, so a silo has only those that it adds.</summary>
internal static class Deployments
{
    public static readonly GrainId Holder = GrainId.Create("holder", "1");

    public static Type Holding<TState>() => typeof(HolderGrain<TState>);

    /// <summary>Stops all silos, and starts one.</summary>
    public static async Task<IHost> Deploy(this QueueCluster cluster, Type? grainClass, Action<ISiloBuilder>? configure = null)
    {
        while (cluster.Hosts is [var first, ..])
        {
            await cluster.Stop(first);
        }

        return await cluster.Join(grainClass, configure);
    }

    public static Task<IHost> Join(this QueueCluster cluster, Type? grainClass, Action<ISiloBuilder>? configure = null) =>
        cluster.AddSilo(silo => Configure(silo, grainClass, configure));

    /// <summary>Returns the lines of the refusal.</summary>
    public static async Task<string[]> Refusal(this QueueCluster cluster, Type? grainClass, Action<ISiloBuilder>? configure = null) =>
        LinesOf(await Assert.ThrowsAsync<OrleansConfigurationException>(() => cluster.Join(grainClass, configure)));

    public static string[] LinesOf(Exception refusal) => refusal.Message.Split("\n- ")[1..];

    /// <summary>Returns a host whose store does not exist.</summary>
    public static IHost Unstarted(Type? grainClass, Action<ISiloBuilder>? configure = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddGranaryClient(static options => options.Endpoints.Add("http://127.0.0.1:1"));
        builder.UseOrleans(silo => Configure(silo.UseLocalhostClustering().AddGranaryGrainStorageAsDefault(), grainClass, configure));
        builder.Services.PostConfigure<GrainTypeOptions>(types => types.Classes.RemoveWhere(one => one != grainClass));
        return builder.Build();
    }

    public static async Task<GrainState<T>> Read<T>(this QueueCluster cluster, GrainId? grain = null, string name = "state")
    {
        var state = new GrainState<T>();
        await cluster.Services.GetRequiredService<IGrainStorage>().ReadStateAsync(name, grain ?? Holder, state);
        return state;
    }

    public static async Task Change<T>(this QueueCluster cluster, Func<T, T> change, GrainId? grain = null, string name = "state")
    {
        var state = await cluster.Read<T>(grain, name);
        state.State = change(state.State!);
        await cluster.Services.GetRequiredService<IGrainStorage>().WriteStateAsync(name, grain ?? Holder, state);
    }

    public static async Task<string> Text(this QueueCluster cluster) =>
        $"{(await cluster.Store.GetAsync($"orleans/{cluster.Id}/storage/Default/state/{Holder}/state"))!.Value}";

    private static void Configure(ISiloBuilder silo, Type? grainClass, Action<ISiloBuilder>? configure)
    {
        silo.Configure<GrainTypeOptions>(types => types.Classes.UnionWith(grainClass is null ? [] : [grainClass]));
        configure?.Invoke(silo);
    }

    [GrainType("holder")]
    private sealed class HolderGrain<TState> : Grain<TState>;
}
