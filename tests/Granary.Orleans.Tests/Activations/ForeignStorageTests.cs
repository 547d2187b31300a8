using Granary.Orleans.Tests.OneTxn;
using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime.Hosting;
using Orleans.Storage;

namespace Granary.Orleans.Tests.Activations;

/// <summary>A storage that the application has written counts as Granary's only if it passes the grain's calls on.</summary>
public sealed class ForeignStorageTests(BothServers servers) : IAsyncDisposable
{
    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_storage_that_replaces_ours_fails_the_start_for_handlers_and_indexes(bool hasKey)
    {
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => _cluster.AddAccountSilo(silo =>
        {
            AccountCluster.AddIndexes(silo);
            var own = new Wrapper(inner: null);
            _ = hasKey ? silo.Services.AddGrainStorage("Default", (_, _) => own) : silo.Services.AddSingleton<IGrainStorage>(own);
        }));

        Assert.Contains("ScriptGrain cannot be an IQueueHandler, because it has no state in", refusal.Message, StringComparison.Ordinal);
        Assert.Contains("UserGrain, because it is in the storage 'Default', which is not", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_wrapper_that_passes_each_call_on_sees_the_writes_of_a_handler()
    {
        var wrapper = await Start(static inner => new Wrapper(inner));

        await _cluster.Handle(static async grain => grain.Sell(1));

        Assert.Equal(1, wrapper.Writes);
        await _cluster.AssertSold([1]);
    }

    [Fact]
    public async Task A_wrapper_of_a_storage_with_another_name_has_all_guarantees()
    {
        await _cluster.AddAccountSilo(Wrap);
        var second = await _cluster.AddAccountSilo(Wrap);
        await _cluster.AwaitKnown(second);
        await _cluster.Call(static _ => Task.CompletedTask);
        await _cluster.Handle(static _ => Task.CompletedTask);

        await _cluster.Call(async grain =>
        {
            grain.Sell(1);
            grain.MigrateTo(second);
        });

        await _cluster.AssertSold([1]);
        Assert.Empty(await _cluster.ListLetters());
        Assert.Equal(1, await _cluster.States().Find<Draft>("total", 1).CountAsync(TestContext.Current.CancellationToken));

        static void Wrap(ISiloBuilder silo) => silo.AddGranaryGrainStorage("inner")
            .AddGranaryIndex<Draft>("total", static draft => draft.Total)
            .Services.AddGrainStorage("Default", static (all, _) => new Wrapper(all.GetRequiredKeyedService<IGrainStorage>("inner")));
    }

    [Fact]
    public async Task A_wrapper_that_keeps_a_state_elsewhere_fails_its_activation()
    {
        await Start(static inner => new Wrapper(inner) { Bypasses = true });

        var refusal = await Assert.ThrowsAnyAsync<Exception>(() => _cluster.Save("a", new Account { Email = "a" }));

        Assert.Contains("has not read the state 'account' of user/a from Granary", refusal.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "the grain's own state object")]
    [InlineData(false, "Remove ConfigureAwait(false)")]
    public async Task A_wrapper_that_passes_a_copy_on_or_leaves_the_turn_stores_nothing_of_a_handler(bool copies, string remedy)
    {
        await Start(inner => new Wrapper(inner) { Copies = copies, LeavesTurn = !copies });

        await _cluster.Handle(static async grain => grain.Sell(1));

        Assert.Contains(remedy, Assert.Single(await _cluster.ListLetters()).Error, StringComparison.Ordinal);
        Assert.Null(await _cluster.Stored());
    }

    private async Task<Wrapper> Start(Func<IGrainStorage, Wrapper> wrap)
    {
        _cluster.Options += static queues => queues.RetryTime = TimeSpan.FromMilliseconds(300);
        await _cluster.AddAccountSilo(silo =>
        {
            AccountCluster.AddIndexes(silo);
            var inner = silo.Services.Last(static one => one.ServiceType == typeof(IGrainStorage) && "Default".Equals(one.ServiceKey));
            silo.Services.AddGrainStorage("Default", (all, name) => wrap((IGrainStorage)inner.KeyedImplementationFactory!(all, name)));
        });
        return (Wrapper)_cluster.Services.GetRequiredService<IGrainStorage>();
    }

    private sealed class Wrapper(IGrainStorage? inner) : IGrainStorage
    {
        public bool Bypasses { get; init; }

        public bool Copies { get; init; }

        public bool LeavesTurn { get; init; }

        public int Writes { get; private set; }

        public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
            Pass(grainState, state => inner!.ReadStateAsync(stateName, grainId, state));

        public async Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
        {
            Writes++;
            await Task.CompletedTask.ConfigureAwait(LeavesTurn ? ConfigureAwaitOptions.ForceYielding : ConfigureAwaitOptions.None);
            await Pass(grainState, state => inner!.WriteStateAsync(stateName, grainId, state));
        }

        public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
            throw new NotSupportedException("No grain has asked for a clear.");

        private async Task Pass<T>(IGrainState<T> own, Func<IGrainState<T>, Task> call)
        {
            if (!Bypasses)
            {
                var passed = Copies ? new GrainState<T>(own.State, own.ETag) : own;
                await call(passed);
                (own.State, own.ETag, own.RecordExists) = (passed.State, passed.ETag, passed.RecordExists);
            }
        }
    }
}
