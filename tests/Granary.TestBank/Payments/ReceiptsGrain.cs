namespace Granary.TestBank.Payments;

internal interface IReceiptsGrain : IBookGrain;

/// <summary>Books the receipts that the handler of an account has published.</summary>
[ImplicitStreamSubscription(Namespace)]
internal sealed class ReceiptsGrain : BookGrain, IReceiptsGrain, IQueueHandler<string>
{
    public const string Namespace = "receipts";

    public Task HandleAsync(string item, StreamId stream)
    {
        State.Entries.Add(item);
        return Task.CompletedTask;
    }
}
