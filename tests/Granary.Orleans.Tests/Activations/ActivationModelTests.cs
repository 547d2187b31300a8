using System.Collections.Concurrent;
using Granary.Orleans.Tests.OneTxn;
using Granary.Orleans.Tests.Queues;
using Granary.Orleans.Tests.Transactions;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;

namespace Granary.Orleans.Tests.Activations;

/// <summary>Exactly once holds through all that Orleans does to an activation, while calls and handlers fail at random points.</summary>
/// <remarks>One silo stays, and worker processes join, stop and are killed. The oracle handles the stored sales one at a time.</remarks>
public sealed class ActivationModelTests(BothServers servers)
{
    private const int Sellers = 6;
    private const int CallersOfSeller = 2;
    private const int MinSalesOfCaller = 10;
    private const int MaxSalesOfCaller = 60;

    private readonly ConcurrentDictionary<Sale, (string Seller, bool HasReturned)> _outcomes = new();
    private int _lastNumber;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static IEnumerable<string> Keys => Enumerable.Range(0, Sellers).Select(static seller => $"{seller}");

    internal static void Configure(ISiloBuilder silo, int seed)
    {
        silo.Services.AddSingleton(new Mishaps(seed));
#pragma warning disable ORLEANSEXP002
        silo.AddActivationRebalancer();
#pragma warning restore ORLEANSEXP002
        silo.UseGranaryReminderService()
            .AddGranaryIndex<RegisterTape>("hash", static tape => tape.Hash)
            .Configure<ReminderOptions>(static reminders => reminders.MinimumReminderPeriod = TimeSpan.FromSeconds(1))
            .Configure<DeploymentLoadPublisherOptions>(static load => load.DeploymentLoadPublisherRefreshTime = TimeSpan.FromSeconds(0.25))
            .Configure<ActivationRebalancerOptions>(static rebalancer =>
            {
                rebalancer.RebalancerDueTime = TimeSpan.Zero;
                rebalancer.SessionCyclePeriod = TimeSpan.FromSeconds(0.5);
                rebalancer.CycleNumberWeight = 1;
            });
    }

    [Fact]
    public Task Each_stored_sale_takes_effect_once_and_in_order() => Run(Product.Granary);

    [Theory]
    [InlineData(Product.Etcd)]
    [Trait(Tier.Name, Tier.Full)]
    public Task The_same_holds_on_another_store(Product product) => Run(product);

    private static async Task<T?> StateOf<T>(QueueCluster cluster, Type grainClass, string key)
        where T : class => (await cluster.States().List<T>(grainClass, key).SingleOrDefaultAsync(Cancellation))?.State;

    private static Task Start(ISellerGrain seller, Sale sale) => sale.Way switch
    {
        SaleWay.Interleaving => seller.SellInterleaving(sale),
        SaleWay.Enumerating => seller.SellEnumerating(sale).ToListAsync(Cancellation).AsTask(),
        _ => seller.Sell(sale),
    };

    private async Task Run(Product product)
    {
        var random = new Random(Seeds.Next("GRANARY_SEED"));
        var store = servers.Of(product).Address;
        await using var cluster = new QueueCluster(store) { Options = static queues => queues.QueueCount = 4 };
        var host = await cluster.AddSilo(silo => Configure(silo, random.Next()));
        var membership = host.Services.GetRequiredService<IClusterMembershipService>();
        var management = cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<IManagementGrain>(0);
        await Load(cluster, random, static () => Task.CompletedTask);
        for (var round = 0; round < Tier.Count(quick: 2, full: 10); round++)
        {
            string[] arguments = ["sales", store, cluster.Id, $"{LoopbackPorts.Take()}", $"{random.Next()}"];
            await using var worker = new Daemon(Tool.Start(EntryPoint.Program, arguments));
            await AwaitSilos(2);
            await Load(cluster, random, Rebalance);
            await Load(cluster, random, () => management.ForceActivationCollection(TimeSpan.Zero));
            await Load(cluster, random, () => round % 2 == 0 ? worker.Stop(Cancellation) : worker.Kill(Cancellation));
            await AwaitSilos(1);
        }

        foreach (var key in Keys)
        {
            await Eventually.Holds($"{key} has settled", () => HasSettled(cluster.Grain<ISellerGrain>(key)), Extended, Cancellation);
        }

        await Eventually.Holds("the queues drain", async () => await cluster.CountEntries() == 0, Extended, Cancellation);
        Assert.Empty(await cluster.ListLetters());
        List<int> hashes = [];
        foreach (var key in Keys)
        {
            hashes.AddRange(await AssertAsOracle(cluster, key) is { } hash ? [hash] : []);
        }

        var indexed = cluster.States().FindInRange<RegisterTape>("hash").Select(static found => found.State!.Hash);
        Assert.Equal(hashes.Order(), await indexed.ToListAsync(Cancellation));

        Task AwaitSilos(int count)
        {
            return Eventually.Holds($"{count} silos", async () => CountAlive() == count && CountActive() == count, Extended, Cancellation);

            int CountAlive() => membership.CurrentSnapshot.Members.Values.Count(static silo => silo.Status != SiloStatus.Dead);

            int CountActive() => membership.CurrentSnapshot.Members.Values.Count(static silo => silo.Status == SiloStatus.Active);
        }

        // Whether the rebalancer acts depends on the memory of the processes, so this also makes its call.
        Task Rebalance()
        {
            var control = host.Services.GetRequiredService(Type.GetType("Orleans.Runtime.SiloControl, Orleans.Runtime")!);
            var worker = membership.CurrentSnapshot.Members.Values.Where(static silo => silo.Status == SiloStatus.Active)
                .Single(silo => !silo.SiloAddress.Equals(host.Address()));
            return (Task)control.GetType().GetMethod("MigrateRandomActivations")!.Invoke(control, [worker.SiloAddress, 12, Cancellation])!;
        }

        // A reminder or a timer may be halfway.
        static async Task<bool> HasSettled(ISellerGrain seller)
        {
            var reminders = -1;
            await Record.ExceptionAsync(async () => reminders = await seller.Settle());
            return reminders == 0;
        }
    }

    // Sells before and during a disturbance.
    private async Task Load(QueueCluster cluster, Random random, Func<Task> disturb)
    {
        var isDone = false;
        var isBusy = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var callers = Keys.SelectMany(static key => Enumerable.Repeat(key, CallersOfSeller));
        var calling = Task.WhenAll(callers.Select(key => Call(key, new Random(random.Next()))));
        await isBusy.Task;
        await disturb();
        Volatile.Write(ref isDone, true);
        await calling;

        async Task Call(string key, Random own)
        {
            for (var i = 0; i < MinSalesOfCaller || (i < MaxSalesOfCaller && !Volatile.Read(ref isDone)); i++)
            {
                var way = own.Next(2) == 0 ? SaleWay.Call : (SaleWay)own.Next((int)SaleWay.Reminder + 1);
                var end = own.Next(2) == 0 ? SaleEnd.Writes : (SaleEnd)own.Next((int)SaleEnd.FailsAfterWrite + 1);
                var sale = new Sale(Interlocked.Increment(ref _lastNumber), way, end, own.Next(20), Migrates: own.Next(8) == 0);
                var failure = await Record.ExceptionAsync(() => Start(cluster.Grain<ISellerGrain>(key), sale));
                _outcomes[sale] = (key, failure is null);
                if (i == 2)
                {
                    isBusy.TrySetResult();
                }
            }
        }
    }

    // Returns the register's hash.
    private async Task<int?> AssertAsOracle(QueueCluster cluster, string key)
    {
        var book = (await StateOf<SalesBook>(cluster, typeof(SellerGrain), key))!;
        var sales = _outcomes.Where(one => one.Value.Seller == key).ToList();
        var confirmed = sales.Where(static one => one.Value.HasReturned && one.Key is { End: SaleEnd.Writes, Way: <= SaleWay.Enumerating });
        var failed = sales.Where(static one => one.Key.End is SaleEnd.FailsFirst or SaleEnd.FailsHalfway or SaleEnd.FailsBeforeWrite);
        Assert.NotEmpty(confirmed);
        Assert.Empty(confirmed.Select(static one => one.Key.Number).Except(book.Numbers));
        Assert.Empty(failed.Select(static one => one.Key).IntersectBy(book.Numbers, static sale => sale.Number));
        Assert.Equal(book.Numbers.Sum(static number => (long)number), book.Total);

        int? hash = null;
        List<string> receipts = [];
        foreach (var number in book.Numbers)
        {
            hash = RegisterGrain.Next(hash, number);
            receipts.Add($"{number}: {hash}");
        }

        Assert.Equal(receipts, (await StateOf<AuditLog>(cluster, typeof(AuditorGrain), key))?.Receipts);
        Assert.Equal(hash, (await StateOf<RegisterTape>(cluster, typeof(RegisterGrain), key))?.Hash);
        return hash;
    }
}
