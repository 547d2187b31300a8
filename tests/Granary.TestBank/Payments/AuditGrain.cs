namespace Granary.TestBank.Payments;

internal interface IAuditGrain : IBookGrain
{
    Task Subscribe();
}

/// <summary>Books the payments of an account a second time, through an explicit subscription.</summary>
internal sealed class AuditGrain : BookGrain, IAuditGrain, IQueueHandler<Payment>
{
    public Task Subscribe() => Payment.StreamOf(Queues, this.GetPrimaryKeyString()).SubscribeHandlerAsync(this);

    public Task HandleAsync(Payment item, StreamId stream)
    {
        item.ThrowIfHeld();
        State.Entries.Add(item.Text);
        return Task.CompletedTask;
    }
}
