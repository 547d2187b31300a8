using Orleans.Streams;

namespace Granary.TestBank.Payments;

internal interface IAccountGrain : IBookGrain
{
    /// <summary>Schedules a payment to this account through the outbox.</summary>
    Task Schedule(Payment payment, DateTimeOffset dueAt, string? id);

    Task Cancel(string id);
}

/// <summary>Books each payment of its stream, and publishes a receipt with it.</summary>
[ImplicitStreamSubscription(Payment.Namespace)]
internal sealed class AccountGrain(GranaryOutbox outbox) : BookGrain, IAccountGrain, IQueueHandler<Payment>
{
    private IAsyncStream<Payment> Payments => Payment.StreamOf(Queues, this.GetPrimaryKeyString());

    public Task Schedule(Payment payment, DateTimeOffset dueAt, string? id)
    {
        outbox.Schedule(Payments, payment, dueAt, id);
        return WriteStateAsync();
    }

    public Task Cancel(string id)
    {
        outbox.Cancel(Payments, id);
        return WriteStateAsync();
    }

    public Task HandleAsync(Payment item, StreamId stream)
    {
        item.ThrowIfHeld();
        State.Entries.Add(item.Text);
        outbox.Add(Queues.GetStream<string>(ReceiptsGrain.Namespace, this.GetPrimaryKeyString()), item.Text);
        return Task.CompletedTask;
    }
}
