using Orleans;
using Orleans.EventSourcing;
using Orleans.Providers;

namespace Granary.Orleans.Tests.Storage;

/// <summary>An event-sourced grain that counts its entries.</summary>
public interface ILedgerGrain : IGrainWithStringKey
{
    Task Append(int bytes);

    Task<int> Count();
}

[LogConsistencyProvider(ProviderName = Provider)]
public sealed class LedgerGrain : JournaledGrain<LedgerGrain.Totals, string>, ILedgerGrain
{
    public const string Provider = "log";

    public Task Append(int bytes)
    {
        RaiseEvent(new string('x', bytes));
        return ConfirmEvents();
    }

    public Task<int> Count() => Task.FromResult(State.Entries);

    protected override void TransitionState(Totals state, string @event) => state.Entries++;

    [GenerateSerializer]
    public sealed class Totals
    {
        [Id(0)]
        public int Entries { get; set; }
    }
}
