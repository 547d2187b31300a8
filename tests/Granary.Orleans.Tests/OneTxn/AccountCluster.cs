using System.Collections.Concurrent;
using Granary.Orleans.Tests.Activations;
using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Runtime.Placement;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>What tests do with the accounts of a cluster.</summary>
internal static class AccountCluster
{
    /// <summary>A state with notes of this length is stored in chunks.</summary>
    public const int ChunkBytes = 4000;

    public static ConcurrentDictionary<Guid, Func<UserGrain, Task>> Actions { get; } = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static void AddIndexes(ISiloBuilder silo) => silo
        .AddGranaryIndex<Account>("email", static account => account.Email, unique: true)
        .AddGranaryIndex<Account>("age", static account => account.Age)
        .AddGranaryIndex<Account>("tag", static account => account.Tags);

    public static Task<IHost> AddAccountSilo(this QueueCluster cluster, Action<ISiloBuilder>? configure = null) => cluster.AddSilo(silo =>
    {
        FaultyCalls.AddTo(silo, cluster.Store);
        silo.Services.Configure<GranaryGrainStorageOptions>("Default", static storage => storage.PieceBytes = ChunkBytes);
        silo.Configure<SiloMessagingOptions>(static messaging => messaging.ResponseTimeout = TimeSpan.FromSeconds(20));
        configure?.Invoke(silo);
    });

    /// <summary>Stops all silos, and starts one.</summary>
    public static async Task Redeploy(this QueueCluster cluster, Action<ISiloBuilder>? configure = null)
    {
        while (cluster.Hosts is [var first, ..])
        {
            await cluster.Stop(first);
        }

        await cluster.AddAccountSilo(configure);
    }

    /// <summary>Ends a silo abruptly. Its writes in flight have unknown outcomes, and it makes no further ones.</summary>
    public static Task Kill(this QueueCluster cluster, IHost host)
    {
        host.Calls().IsCut = true;
        return cluster.StopAbruptly(host);
    }

    public static FaultyCalls Calls(this IHost host) => host.Services.GetRequiredService<FaultyCalls>();

    public static GrainStates States(this QueueCluster cluster) => cluster.Services.GetRequiredService<GrainStates>();

    /// <summary>Waits until the oldest silo knows this one and its classes. Orleans ignores a placement hint until then.</summary>
    public static async Task<SiloAddress> AwaitKnown(this QueueCluster cluster, IHost host)
    {
        var silo = host.Address();
        var statuses = cluster.Services.GetRequiredService<ISiloStatusOracle>();
        var manifests = cluster.Services.GetRequiredService<IClusterManifestProvider>();
        await cluster.Await("the silo is known", () =>
            statuses.GetApproximateSiloStatus(silo) == SiloStatus.Active && manifests.Current.Silos.ContainsKey(silo));
        return silo;
    }

    /// <param name="at">The silo on which a new activation is placed.</param>
    public static async Task In(this QueueCluster cluster, string key, Func<UserGrain, Task> action, IHost? at = null)
    {
        var id = Guid.NewGuid();
        Actions[id] = action;
        if (at is not null)
        {
            RequestContext.Set(IPlacementDirector.PlacementHintKey, await cluster.AwaitKnown(at));
        }

        await cluster.Grain<IUserGrain>(key).Run(id);
    }

    public static Task Save(this QueueCluster cluster, string key, Account account, IHost? at = null) => cluster.In(
        key,
        grain =>
        {
            grain.State.State = account;
            return grain.State.WriteStateAsync();
        },
        at);

    /// <summary>Stores an account as <c>etcdctl</c> would, or deletes it for null.</summary>
    public static Task Edit(this QueueCluster cluster, string key, Account? account)
    {
        var pieces = cluster.KeyOf(key).Replace("/state", "/pieces", StringComparison.Ordinal);
        var options = cluster.Services.GetRequiredService<IOptionsMonitor<GranaryGrainStorageOptions>>().Get("Default");
        var change = account is null
            ? Op.Delete(cluster.KeyOf(key))
            : Op.Put(cluster.KeyOf(key), options.GrainStorageSerializer.Serialize(account).ToMemory());
        return cluster.Store.Txn().Then(change, Op.Delete(pieces)).CommitAsync(Cancellation);
    }

    public static string KeyOf(this QueueCluster cluster, string key) =>
        $"{cluster.IndexPrefix.Replace("indexes", "storage", StringComparison.Ordinal)}Default/account/user/{key}/state";

    public static async Task<string[]> Keys(this IAsyncEnumerable<FoundState<Account>> query) =>
        await query.Select(static found => found.GrainId.Key.ToString()).ToArrayAsync(Cancellation);

    public static Task AwaitIndex(this QueueCluster cluster, string index) => Eventually.Holds(
        $"the index {index} is complete",
        async () => (await cluster.States().GetIndexStatusAsync<Account>(index, Cancellation)).IsComplete,
        Generous,
        Cancellation);
}
