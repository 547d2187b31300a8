using Granary.Orleans.Tests.Queues;
using Granary.Orleans.Tests.Transactions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Streams;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>A chain of handlers changes each state exactly once for each item. Only worker processes have their class.</summary>
public sealed class HandlerLedgerTests(BothServers servers)
{
    private const int Accounts = 8;
    private const int Hops = 30;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_total_is_exact_through_kills_absences_failures_due_times_and_cancellations(Product product)
    {
        var random = new Random(Seeds.Next("GRANARY_SEED"));
        var store = servers.Of(product).Address;
        await using var cluster = new QueueCluster(store) { Options = static queues => queues.QueueCount = 4 };
        await cluster.AddSilo(
            static silo => silo.Services.PostConfigure<GrainTypeOptions>(types => types.Classes.Remove(typeof(BankGrain))));
        var scheduler = cluster.Services.GetRequiredService<GranaryScheduler>();
        var folder = $"orleans/{cluster.Id}/";
        var deposits = 0;
        for (var round = 0; round < 5; round++)
        {
            await using var worker = StartWorker();
            await cluster.AwaitKeys($"{folder}subscribers/bank", 1);
            await Deposit();
            var killAt = await Total() + random.Next(20, 200);
            await Eventually.Holds("transfers are in flight", async () => await Total() > killAt, Extended, Cancellation);
            await worker.Kill(Cancellation);
            await Deposit();
        }

        await using var last = StartWorker();
        await Eventually.Holds("all have arrived", async () => await Total() >= deposits * Hops, Extended, Cancellation);
        await cluster.AwaitEntries(0);

        var books = await Books();
        Assert.Equal((deposits * Hops, 0), (books.Sum(static book => book.Balance), books.Sum(static book => book.Early)));
        Assert.Equal(2 * books.Count(static book => book.Balance % 2 == 1), await cluster.CountKeys($"{folder}due/"));
        Assert.Empty(await cluster.ListLetters());

        Daemon StartWorker() =>
            new(Tool.Start(EntryPoint.Program, ["ledger", store, cluster.Id, $"{LoopbackPorts.Take()}", $"{random.Next()}"]));

        async Task Deposit()
        {
            for (var i = 0; i < 12; i++)
            {
                var stream = cluster.Stream<Transfer>($"{random.Next(Accounts)}", BankGrain.Namespace);
                var dueAt = DateTimeOffset.UtcNow.AddMilliseconds(random.Next(20));
                var id = $"{Guid.NewGuid()}";
                await (i % 2 == 0
                    ? stream.OnNextAsync(new Transfer(Hops, NotBefore: default))
                    : scheduler.ScheduleAsync(stream, new Transfer(Hops, dueAt), dueAt, id, Cancellation));
                deposits += random.Next(2) == 0 && await scheduler.CancelAsync(stream, id, Cancellation) ? 0 : 1;
            }
        }

        async Task<List<Book>> Books()
        {
            var storage = cluster.Services.GetRequiredService<IOptionsMonitor<GranaryGrainStorageOptions>>().Get("Default");
            var read = await cluster.Store.RangeAsync(KeyRange.Prefix($"{folder}storage/Default/state/bank/"), null, Cancellation);
            return [.. read.KeyValues.Select(one => storage.GrainStorageSerializer.Deserialize<Book>(new BinaryData(one.Value.Memory))!)];
        }

        async Task<int> Total() => (await Books()).Sum(static book => book.Balance);
    }

    [GenerateSerializer]
    internal sealed record Transfer([property: Id(0)] int Amount, [property: Id(1)] DateTimeOffset NotBefore);

    [GenerateSerializer]
    internal sealed class Book
    {
        [Id(0)]
        public int Balance { get; set; }

        [Id(1)]
        public int Early { get; set; }
    }

    /// <summary>Keeps one unit of each amount, and passes the rest on, now or later. An odd balance has an item scheduled.</summary>
    [GrainType("bank"), ImplicitStreamSubscription(Namespace)]
    internal sealed class BankGrain(GranaryOutbox outbox, Random random) : Grain<Book>, IGrainWithStringKey, IQueueHandler<Transfer>
    {
        public const string Namespace = "bank";

        public Task HandleAsync(Transfer item, StreamId stream)
        {
            var now = DateTimeOffset.UtcNow;
            var streams = this.GetStreamProvider(GranaryQueueStreams.ProviderName);
            State.Balance++;
            State.Early += now < item.NotBefore ? 1 : 0;
            if (State.Balance % 2 == 1)
            {
                outbox.Schedule(streams.GetStream<Transfer>(stream), item, now.AddDays(1), "odd");
            }
            else
            {
                outbox.Cancel(streams.GetStream<Transfer>(stream), "odd");
            }

            var next = streams.GetStream<Transfer>(Namespace, $"{Roll(Accounts)}");
            if (item.Amount > 1 && Roll(4) == 0)
            {
                var dueAt = now.AddMilliseconds(Roll(100));
                outbox.Schedule(next, new Transfer(item.Amount - 1, dueAt), dueAt);
            }
            else if (item.Amount > 1)
            {
                outbox.Add(next, new Transfer(item.Amount - 1, NotBefore: default));
            }

            return Roll(60) == 0 ? throw new IOException("The bank is busy.") : Task.CompletedTask;
        }

        private int Roll(int sides)
        {
            lock (random)
            {
                return random.Next(sides);
            }
        }
    }
}
