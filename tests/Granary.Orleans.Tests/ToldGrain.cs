using Granary.Streams;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.Orleans.Tests;

/// <summary>Records the changes to its keys, without ever being called.</summary>
[ImplicitStreamSubscription(CommitStream.KeysUnder + Prefix)]
[ImplicitStreamSubscription(CommitStream.PrefixesUnder + Prefix)]
public abstract class ToldGrain(IPersistentState<ToldGrain.Told> told) : Grain, IToldGrain, IStreamSubscriptionObserver
{
    public const string Prefix = "told/";

    private int _refusals;

    /// <summary>Orleans does not find a private class, so the silos of other tests start without durable subscriptions.</summary>
    public static void AddTo(ISiloBuilder silo) => silo.Configure<GrainTypeOptions>(static grains => grains.Classes.Add(typeof(Added)));

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<Commit>().ResumeAsync(Record);

    public Task<List<string>> Notes() => Task.FromResult(told.State.Notes);

    public Task Refuse(int times)
    {
        _refusals = times;
        return Task.CompletedTask;
    }

    private async Task Record(Commit commit, StreamSequenceToken? token)
    {
        if (_refusals > 0)
        {
            _refusals--;
            throw new InvalidOperationException("not now");
        }

        told.State.Notes.AddRange(commit.Events.Select(change => $"{commit.Revision} {change.Kv.Key.ToStringUtf8()}"));
        await told.WriteStateAsync();
    }

    [GenerateSerializer]
    public sealed class Told
    {
        [Id(0)]
        public List<string> Notes { get; set; } = [];
    }

    [GrainType("told")]
    private sealed class Added([PersistentState("told")] IPersistentState<Told> told) : ToldGrain(told);
}
