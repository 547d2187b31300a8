using Granary.Orleans;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Benchmarks.Documents;

internal sealed class GranaryCustomerGrain(GrainStates states, GranaryOutbox outbox) : Grain<Customer>, ICustomerGrain
{
    private long TallyId => this.GetPrimaryKeyLong() % Tally.Instances;

    private IAsyncStream<OrderPlaced> Stream =>
        this.GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<OrderPlaced>(TallyGrain.Namespace, $"{TallyId}");

    public static void Configure(ISiloBuilder silo) => silo.UseGranary()
        .AddGranaryIndex<Customer>("email", static customer => customer.Email, unique: true)
        .AddGranaryIndex<Customer>("score", static customer => customer.Score);

    public Task Change(string email, int score)
    {
        (State.Id, State.Email, State.Score) = (this.GetPrimaryKeyLong(), email, score);
        return WriteStateAsync();
    }

    public Task Order(DateTimeOffset? dueAt)
    {
        State.Orders++;
        if (dueAt is { } later)
        {
            outbox.Schedule(Stream, new OrderPlaced(TallyId), later);
        }
        else
        {
            outbox.Add(Stream, new OrderPlaced(TallyId));
        }

        return WriteStateAsync();
    }

    public Task Notify() => Stream.OnNextAsync(new OrderPlaced(TallyId));

    public async Task<int> Find(string email) => (await states.Find<Customer>("email", email).SingleAsync()).State!.Score;

    public async Task<int> ReadPage(int fromScore, int size) =>
        (await states.FindInRange<Customer>("score", from: fromScore).GetPageAsync(size)).Items.Count;

    public Task<long> CountBelow(int score) => states.FindInRange<Customer>("score", before: score).CountAsync();

    public Task<long> CountAll() => states.List<Customer>(typeof(GranaryCustomerGrain)).CountAsync();
}

[ImplicitStreamSubscription(Namespace)]
internal sealed class TallyGrain : Grain<Tally>, IGrainWithStringKey, IQueueHandler<OrderPlaced>
{
    public const string Namespace = "tallies";

    public Task HandleAsync(OrderPlaced item, StreamId stream)
    {
        State.Count++;
        Tally.Arrivals.Add(1);
        return Task.CompletedTask;
    }
}
