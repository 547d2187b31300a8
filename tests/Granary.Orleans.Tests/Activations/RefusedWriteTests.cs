using Granary.Orleans.Tests.OneTxn;
using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Orleans.EventSourcing;
using Orleans.Providers;
using Orleans.Storage;

namespace Granary.Orleans.Tests.Activations;

/// <summary>A write that an expiry or an index refuses fails its call, and no part of it is stored later.</summary>
public sealed class RefusedWriteTests(BothServers servers) : IAsyncLifetime
{
    private const string Provider = "drafts";

    private static readonly DateTimeOffset Start = new(2040, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);
    private readonly SetClock _clock = new() { Now = Start };

    internal interface IJournalGrain : IGrainWithStringKey
    {
        Task Rename(string name);

        Task<string?> Name();
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => await _cluster.AddAccountSilo(silo =>
    {
        silo.Services.AddSingleton<TimeProvider>(_clock).AddKeyedSingleton(KeyedService.AnyKey, TimeProvider.System);
        silo.AddStateStorageBasedLogConsistencyProvider(Provider)
            .AddGranaryIndex<Draft>("name", static draft => draft.Name, unique: true)
            .AddGranaryExpiry<Draft>(static draft => draft.ExpiresAt);
    });

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData("nothing")]
    [InlineData("looks")]
    [InlineData("reads")]
    [InlineData("writes")]
    public async Task A_call_below_which_its_state_expires_fails_its_write(string otherCall)
    {
        var gate = new Gate();
        var paying = _cluster.Call(async grain =>
        {
            grain.Draft.State.ExpiresAt = Start.AddDays(1);
            await grain.Draft.WriteStateAsync();
            await gate.Pass();
            grain.Draft.State.Total = 100;
            grain.Draft.State.ExpiresAt = default;
            await grain.Draft.WriteStateAsync();
        });
        await gate.Reached;

        _clock.Now = Start.AddDays(1);
        if (otherCall != "nothing")
        {
            await _cluster.Script().Interleave(ScriptGrain.Save(Interleave));
        }

        gate.Open();

        await Assert.ThrowsAsync<InconsistentStateException>(() => paying);
        await _cluster.Call(static async grain => Assert.False(grain.Draft.RecordExists));
        Assert.Null(await _cluster.Stored());

        async Task Interleave(ScriptGrain grain)
        {
            Assert.False(grain.Draft.RecordExists);
            if (otherCall == "reads")
            {
                await grain.Draft.ReadStateAsync();
            }
            else if (otherCall == "writes")
            {
                await Assert.ThrowsAsync<InconsistentStateException>(grain.Draft.WriteStateAsync);
            }
        }
    }

    [Theory]
    [InlineData("taken", 1, typeof(UniqueIndexException))]
    [InlineData("x", 2000, typeof(ArgumentException))]
    public async Task An_event_sourced_grain_fails_the_call_and_continues_without_the_event(string part, int parts, Type error)
    {
        var (holder, journal) = (_cluster.Grain<IJournalGrain>("holder"), _cluster.Grain<IJournalGrain>("a"));
        await holder.Rename("taken");
        await journal.Rename("first");

        await Assert.ThrowsAsync(error, () => journal.Rename(string.Concat(Enumerable.Repeat(part, parts))));

        await holder.Rename("released");
        Assert.Equal("first", await journal.Name());
        await journal.Rename("second");
        var names = _cluster.States().FindByPrefix<Draft>("name", "").Select(static found => found.State!.Name);
        Assert.Equal(["released", "second"], await names.ToListAsync(Cancellation));
    }

    [Fact]
    public async Task An_event_sourced_grain_does_not_apply_an_event_to_its_expired_state()
    {
        var journal = _cluster.Grain<IJournalGrain>("a");
        await journal.Rename(JournalGrain.Expiring);
        _cluster.OnItem = async (_, _) => _clock.Now = Start.AddDays(1);

        await Assert.ThrowsAsync<InconsistentStateException>(() => journal.Rename("late"));

        Assert.Null(await journal.Name());
    }

    [LogConsistencyProvider(ProviderName = Provider)]
    internal sealed class JournalGrain(QueueCluster cluster) : JournaledGrain<Draft, string>, IJournalGrain
    {
        public const string Expiring = "expiring";

        public async Task Rename(string name)
        {
            await cluster.OnItem(name, 0);
            RaiseEvent(name);
            await ConfirmEvents();
        }

        public Task<string?> Name() => Task.FromResult(TentativeState.Name);

        protected override void TransitionState(Draft state, string @event)
        {
            state.Name = @event;
            state.ExpiresAt = @event == Expiring ? Start.AddDays(1) : default;
        }
    }
}
