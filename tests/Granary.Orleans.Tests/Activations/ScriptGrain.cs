using System.Collections.Concurrent;
using Granary.Orleans.Tests.OneTxn;
using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Concurrency;
using Orleans.Runtime.Placement;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Activations;

internal interface IScriptGrain : IGrainWithStringKey
{
    Task Run(Guid script);

    [AlwaysInterleave]
    Task Interleave(Guid script);

    IAsyncEnumerable<int> Enumerate(Guid script);
}

#pragma warning disable ORLEANS0004
[GenerateSerializer]
#pragma warning restore ORLEANS0004
internal sealed class Draft
{
    [Id(0)]
    public Guid Id { get; set; } = Guid.NewGuid();

    [Id(1)]
    public int Total { get; set; }

    [Id(2)]
    public string? Name { get; set; }

    [Id(3)]
    public DateTimeOffset ExpiresAt { get; set; }

    [Id(4)]
    public string[] Tags { get; set; } = [];

    /// <summary>The storage's serializer stores it, and Orleans' own does not.</summary>
    public string? Note { get; set; }
}

/// <summary>Runs a test's code in each kind of call, and as a handler. Its items go to the reader of its key.</summary>
internal abstract class ScriptGrain([PersistentState("draft")] IPersistentState<Draft> draft, GranaryOutbox outbox)
    : Grain, IScriptGrain, IQueueHandler<Guid>, IGrainMigrationParticipant
{
    public const string Namespace = "scripts";

    private static readonly ConcurrentDictionary<Guid, Delegate> Scripts = new();

    public IPersistentState<Draft> Draft => draft;

    public GranaryOutbox Outbox => outbox;

    /// <summary>A field that the grain itself takes along in a migration.</summary>
    public int Carried { get; set; }

    public SiloAddress Silo => GrainContext.Address.SiloAddress!;

    public static Guid Save(Func<ScriptGrain, Task> script) => Register(script);

    public static Guid Save(Func<ScriptGrain, IAsyncEnumerable<int>> script) => Register(script);

    public IAsyncStream<int> Stream(string? reader = null) => this.GetStreamProvider(GranaryQueueStreams.ProviderName)
        .GetStream<int>(QueueCluster.Implicit, reader ?? this.GetPrimaryKeyString());

    /// <summary>Changes the state and stages the amount, without a write.</summary>
    public void Sell(int amount)
    {
        draft.State.Total += amount;
        Carried += amount;
        outbox.Add(Stream(), amount);
    }

    public void MigrateTo(IHost silo)
    {
        RequestContext.Set(IPlacementDirector.PlacementHintKey, silo.Address());
        MigrateOnIdle();
    }

    public Task Run(Guid script) => ((Func<ScriptGrain, Task>)Scripts[script])(this);

    public Task Interleave(Guid script) => Run(script);

    public Task HandleAsync(Guid item, StreamId stream) => Run(item);

    public IAsyncEnumerable<int> Enumerate(Guid script) => ((Func<ScriptGrain, IAsyncEnumerable<int>>)Scripts[script])(this);

    public void OnDehydrate(IDehydrationContext dehydrationContext) => dehydrationContext.TryAddValue(nameof(Carried), Carried);

    public void OnRehydrate(IRehydrationContext rehydrationContext) =>
        Carried = rehydrationContext.TryGetValue(nameof(Carried), out int carried) ? carried : 0;

    private static Guid Register(Delegate script)
    {
        var id = Guid.NewGuid();
        Scripts[id] = script;
        return id;
    }
}

[ImplicitStreamSubscription(Namespace)]
internal sealed class SubscribedScriptGrain([PersistentState("draft")] IPersistentState<Draft> draft, GranaryOutbox outbox)
    : ScriptGrain(draft, outbox);

/// <summary>What tests do with the <see cref="ScriptGrain"/> of the key "a".</summary>
internal static class ScriptCluster
{
    public const string Key = "a";

    // The item that ends a test. All earlier ones of its stream have arrived when it does.
    private const int Last = -1;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static SiloAddress Address(this IHost host) => host.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

    public static IScriptGrain Script(this QueueCluster cluster, string key = Key, Type? grainClass = null) => cluster.Services
        .GetRequiredService<IGrainFactory>().GetGrain<IScriptGrain>(key, (grainClass ?? typeof(SubscribedScriptGrain)).FullName);

    public static Task Call(this IScriptGrain grain, Func<ScriptGrain, Task> script) => grain.Run(ScriptGrain.Save(script));

    /// <param name="at">The silo on which a new activation is placed.</param>
    public static async Task Call(this QueueCluster cluster, Func<ScriptGrain, Task> script, IHost? at = null)
    {
        RequestContext.Set(IPlacementDirector.PlacementHintKey, await cluster.AwaitKnown(at ?? cluster.Hosts[0]));
        await cluster.Script().Call(script);
    }

    /// <summary>Publishes scripts in one message, and waits until each is handled or is a dead letter.</summary>
    public static async Task Handle(this QueueCluster cluster, params Func<ScriptGrain, Task>[] scripts)
    {
        await cluster.Stream<Guid>(Key, ScriptGrain.Namespace).OnNextBatchAsync([.. scripts.Select(ScriptGrain.Save)]);
        await cluster.AwaitEntries(0);
    }

    /// <summary>Returns the state that is in the store, or null.</summary>
    public static async Task<Draft?> Stored(this QueueCluster cluster, Type? grainClass = null)
    {
        var all = cluster.Services.GetRequiredService<GrainStates>().List<Draft>(grainClass ?? typeof(SubscribedScriptGrain), Key);
        return (await all.SingleOrDefaultAsync(Cancellation))?.State;
    }

    /// <summary>Lets the grain write once more. These amounts are then stored and published, and no others.</summary>
    public static async Task AssertSold(this QueueCluster cluster, int[] amounts, Type? grainClass = null)
    {
        await cluster.Script(Key, grainClass).Call(static grain =>
        {
            grain.Outbox.Add(grain.Stream(), Last);
            return grain.Draft.WriteStateAsync();
        });
        await cluster.AwaitItem(Key, Last);
        Assert.Equal([.. amounts, Last], cluster.ReceivedBy(Key));
        Assert.Equal(amounts.Sum(), (await cluster.Stored(grainClass))!.Total);
    }
}

/// <summary>A point in a script that a test waits for, and then lets it pass.</summary>
internal sealed class Gate
{
    private readonly TaskCompletionSource _reached = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task Reached => _reached.Task.WaitAsync(Generous, TestContext.Current.CancellationToken);

    public Task Pass()
    {
        _reached.TrySetResult();
        return _opened.Task;
    }

    public void Open() => _opened.SetResult();
}
