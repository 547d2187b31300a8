using Marten;
using Marten.Patching;
using Microsoft.Extensions.DependencyInjection;
using Npgsql;
using Orleans.Hosting;
using Wolverine;
using Wolverine.Marten;

namespace Granary.Benchmarks.Documents;

/// <summary>Keeps its document in memory, as a grain keeps its state. Unlike a state's, its writes check no version.</summary>
internal sealed class MartenCustomerGrain(IDocumentStore store, IServiceScopeFactory scopes) : Grain, ICustomerGrain
{
    private Customer _customer = new();

    private OrderPlaced Message => new(_customer.Id % Tally.Instances);

    public static void Configure(ISiloBuilder silo, string connection)
    {
        silo.Services.AddMarten(marten =>
        {
            marten.Connection($"{connection};Maximum Pool Size=80;Max Auto Prepare=50");
            marten.Schema.For<Customer>().UniqueIndex(static customer => customer.Email).Index(static customer => customer.Score);
            marten.Schema.For<Tally>();
        }).UseLightweightSessions().ApplyAllDatabaseChangesOnStartup().IntegrateWithWolverine();
        silo.Services.AddWolverine(static wolverine =>
        {
            wolverine.UseRuntimeCompilation();
            wolverine.Discovery.DisableConventionalDiscovery().IncludeType(typeof(OrderPlacedHandler));
            wolverine.Policies.UseDurableLocalQueues();
            wolverine.Policies.AutoApplyTransactions();
            wolverine.Durability.Mode = DurabilityMode.Solo;

            // By default it reads 100 due messages every five seconds, and uses one handler for each CPU.
            wolverine.Durability.ScheduledJobPollingTime = TimeSpan.FromMilliseconds(100);
            wolverine.Durability.RecoveryBatchSize = 1000;
            wolverine.LocalQueueFor<OrderPlaced>().MaximumParallelMessages(20);
        });
    }

    /// <summary>Stores all customers and tallies in bulk, and gives the query planner their statistics.</summary>
    public static async Task Fill(IDocumentStore store, int customers)
    {
        foreach (var part in Enumerable.Range(1, customers).Select(CustomerLoad.Create).Chunk(100_000))
        {
            await store.BulkInsertAsync(part);
        }

        await store.BulkInsertAsync(Enumerable.Range(1, Tally.Instances).Select(static id => new Tally { Id = id }).ToList());
        await using var connection = store.Storage.Database.CreateConnection();
        await connection.OpenAsync();
        await using var vacuum = new NpgsqlCommand("VACUUM ANALYZE", connection);
        await vacuum.ExecuteNonQueryAsync();
    }

    public override async Task OnActivateAsync(CancellationToken cancellationToken)
    {
        await using var session = store.QuerySession();
        var id = this.GetPrimaryKeyLong();
        _customer = await session.LoadAsync<Customer>(id, cancellationToken) ?? new Customer { Id = id };
    }

    public async Task Change(string email, int score)
    {
        (_customer.Email, _customer.Score) = (email, score);
        await using var session = store.LightweightSession();
        session.Store(_customer);
        await session.SaveChangesAsync();
    }

    public async Task Order(DateTimeOffset? dueAt)
    {
        _customer.Orders++;
        await using var scope = scopes.CreateAsyncScope();
        var outbox = scope.ServiceProvider.GetRequiredService<IMartenOutbox>();
        var session = outbox.Session!;
        session.Store(_customer);
        await (dueAt is { } later ? outbox.ScheduleAsync(Message, later) : outbox.PublishAsync(Message));
        await session.SaveChangesAsync();
    }

    public async Task Notify()
    {
        await using var scope = scopes.CreateAsyncScope();
        await scope.ServiceProvider.GetRequiredService<IMessageBus>().PublishAsync(Message);
    }

    public async Task<int> Find(string email) => (await Query(all => all.SingleAsync(customer => customer.Email == email))).Score;

    public async Task<int> ReadPage(int fromScore, int size) =>
        (await Query(all => all.Where(one => one.Score >= fromScore).OrderBy(static one => one.Score).Take(size).ToListAsync())).Count;

    public Task<long> CountBelow(int score) => Query(all => all.Where(customer => customer.Score < score).LongCountAsync());

    public Task<long> CountAll() => Query(static all => all.LongCountAsync());

    private async Task<T> Query<T>(Func<IQueryable<Customer>, Task<T>> query)
    {
        await using var session = store.QuerySession();
        return await query(session.Query<Customer>());
    }
}

/// <summary>Wolverine commits the change together with the message's entry in its inbox.</summary>
public static class OrderPlacedHandler
{
    public static void Handle(OrderPlaced message, IDocumentSession session)
    {
        session.Patch<Tally>(message.Tally + 1).Increment(static tally => tally.Count);
        Tally.Arrivals.Add(1);
    }
}
