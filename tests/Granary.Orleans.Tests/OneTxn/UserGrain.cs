using Orleans;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Tests.OneTxn;

internal interface IUserGrain : IGrainWithStringKey
{
    /// <summary>Runs the action that <see cref="AccountCluster.In"/> has stored.</summary>
    Task Run(Guid action);
}

[GenerateSerializer]
internal sealed record Account
{
    [Id(0)]
    public string? Email { get; init; }

    [Id(1)]
    public int Age { get; init; }

    [Id(2)]
    public string[] Tags { get; init; } = [];

    [Id(3)]
    public string Notes { get; init; } = "";
}

internal sealed class UserGrain(
    [PersistentState("account")] IPersistentState<Account> state,
    [PersistentState("visits")] IPersistentState<int> visits,
    GranaryOutbox outbox) : Grain, IUserGrain
{
    public IPersistentState<Account> State => state;

    public IPersistentState<int> Visits => visits;

    public GranaryOutbox Outbox => outbox;

    public IAsyncStream<int> Stream(string reader) =>
        this.GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<int>(Queues.QueueCluster.Implicit, reader);

    public void Deactivate() => DeactivateOnIdle();

    public Task Run(Guid action) => AccountCluster.Actions[action](this);
}
