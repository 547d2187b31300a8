using Granary.Orleans.Tests.Queues;
using Orleans;
using Orleans.EventSourcing;
using Orleans.Hosting;
using Orleans.Providers;
using Orleans.Runtime;
using Orleans.Transactions.Abstractions;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>An index covers every state of its type, or the silo does not start.</summary>
public sealed class IndexCoverageTests(BothServers servers) : IAsyncDisposable
{
    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Derived_and_event_sourced_states_are_built_and_maintained()
    {
        await _cluster.AddAccountSilo(silo => silo.AddStateStorageBasedLogConsistencyProvider("whole"));
        await _cluster.Grain<ISupplierGrain>("old").Register("1");
        await _cluster.Grain<IJournaledPartyGrain>("old").Register("2");

        await _cluster.Redeploy(silo => silo.AddStateStorageBasedLogConsistencyProvider("whole")
            .AddGranaryIndex<Party>("number", party => party.Number, unique: true));
        await _cluster.Grain<ISupplierGrain>("new").Register("3");
        await _cluster.Grain<IJournaledPartyGrain>("new").Register("4");

        var found = await _cluster.States().FindInRange<Party>("number").ToListAsync(Cancellation);
        Assert.Equal(["Supplier 1", "Party 2", "Supplier 3", "Party 4"],
            found.Select(one => $"{one.State!.GetType().Name} {one.State.Number}"));
        await Assert.ThrowsAsync<UniqueIndexException>(() => _cluster.Grain<ISupplierGrain>("late").Register("2"));
    }

    [Fact]
    public async Task A_state_that_it_cannot_see_fails_the_start()
    {
        await AssertRefused("transactional", silo => silo.AddGranaryIndex<Card>("number", card => card.Number));
        await AssertRefused("not store that state whole", silo => silo.AddLogStorageBasedLogConsistencyProvider("whole")
            .AddGranaryIndex<Party>("number", party => party.Number));
        await AssertRefused("storage 'elsewhere'", silo => silo.AddGranaryIndex<Ticket>("number", ticket => ticket.Number)
            .AddMemoryGrainStorage("elsewhere"));
    }

    private async Task AssertRefused(string words, Action<ISiloBuilder> configure)
    {
        var refused = await Assert.ThrowsAnyAsync<Exception>(() => _cluster.AddAccountSilo(configure));
        Assert.Contains(words, refused.GetBaseException().Message, StringComparison.Ordinal);
    }
}

internal interface ISupplierGrain : IGrainWithStringKey
{
    Task Register(string number);
}

internal interface IJournaledPartyGrain : IGrainWithStringKey
{
    Task Register(string number);
}

internal interface IUncoveredGrain : IGrainWithStringKey;

[GenerateSerializer]
internal class Party
{
    [Id(0)]
    public string? Number { get; set; }
}

[GenerateSerializer]
internal sealed class Supplier : Party;

[GenerateSerializer]
internal sealed class Card
{
    [Id(0)]
    public string? Number { get; set; }
}

[GenerateSerializer]
internal sealed record Ticket([property: Id(0)] int Number);

internal sealed class SupplierGrain : Grain<Supplier>, ISupplierGrain
{
    public Task Register(string number)
    {
        State.Number = number;
        return WriteStateAsync();
    }
}

[LogConsistencyProvider(ProviderName = "whole")]
internal sealed class JournaledPartyGrain : JournaledGrain<Party, string>, IJournaledPartyGrain
{
    public Task Register(string number)
    {
        RaiseEvent(number);
        return ConfirmEvents();
    }

    protected override void TransitionState(Party state, string @event) => state.Number = @event;
}

internal sealed class UncoveredGrain(
    [TransactionalState("card")] ITransactionalState<Card> card, [PersistentState("ticket", "elsewhere")] IPersistentState<Ticket> ticket)
    : Grain, IUncoveredGrain
{
    public object[] States => [card, ticket];
}
