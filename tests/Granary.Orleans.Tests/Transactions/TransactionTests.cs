using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Runtime;
using Orleans.Transactions;

namespace Granary.Orleans.Tests.Transactions;

/// <summary>Orleans transactions, which fall back to the grain storage when no transactional storage is registered.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class TransactionTests
{
    private const int Pairs = 8;
    private const int TransfersPerPhase = 10;
    private const string Victim = "victim";
    private const string Survivor = "survivor";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Transfers_are_atomic_and_durable_although_a_silo_is_killed()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation);
        List<Pair> pairs;
        using (var survivor = await StartSilo(server, Survivor))
        {
            string[] arguments = ["silo", server.Address, Victim, $"{LoopbackPorts.Take()}"];
            await using var victim = new Daemon(Tool.Start(EntryPoint.Program, arguments));
            pairs = await FindPairsAcrossSilos(survivor);
            using var stopping = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
            var transferring = Task.WhenAll(pairs.Select(pair => Transfer(survivor, pair, stopping.Token)));
            try
            {
                await AwaitMoreCommits(pairs, transferring);
                await victim.Kill(Cancellation);
                await AwaitMoreCommits(pairs, transferring);
            }
            finally
            {
                await stopping.CancelAsync();
                await transferring;
            }

            await survivor.StopAsync(Cancellation);
        }

        // A new silo has only what the store has.
        Assert.Contains(pairs, static pair => pair.Committed.Count < pair.Attempts);
        using var later = await StartSilo(server, "later");
        foreach (var pair in pairs)
        {
            var (first, second) = (await ReadTransfers(later, pair.First), await ReadTransfers(later, pair.Second));
            Assert.Equal(first, second);
            Assert.Distinct(first);
            Assert.Empty(pair.Committed.Except(first));
            Assert.Empty(pair.Aborted.Intersect(first));
        }

        await later.StopAsync(Cancellation);
    }

    private static async Task<IHost> StartSilo(Server server, string name)
    {
        var silo = BankSilo.Build(server.Address, name, LoopbackPorts.Take());
        await silo.StartAsync(Cancellation);
        return silo;
    }

    private static IAccountGrain Account(IHost silo, int number) =>
        silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IAccountGrain>(number);

    // A transaction's first account is its manager, so the victim hosts the managers of half of the pairs.
    private static async Task<List<Pair>> FindPairsAcrossSilos(IHost silo)
    {
        var accounts = new Dictionary<string, List<int>> { [Victim] = [], [Survivor] = [] };
        var next = 0;
        await Eventually.Holds(
            "both silos host accounts",
            async () =>
            {
                accounts[await Account(silo, next).SiloName()].Add(next++);
                return accounts.Values.All(static hosted => hosted.Count >= Pairs);
            },
            Extended,
            Cancellation);
        return [.. accounts[Victim].Zip(accounts[Survivor]).Take(Pairs)
            .Select(static (both, index) => index % 2 == 0 ? new Pair(both.First, both.Second) : new Pair(both.Second, both.First))];
    }

    private static async Task Transfer(IHost silo, Pair pair, CancellationToken stopping)
    {
        var transactions = silo.Services.GetRequiredService<ITransactionClient>();
        while (!stopping.IsCancellationRequested)
        {
            var transfer = ++pair.Attempts;
            try
            {
                await transactions.RunTransaction(TransactionOption.Create, async () =>
                {
                    await Account(silo, pair.First).Book(transfer);
                    await Account(silo, pair.Second).Book(transfer);
                });
                pair.Committed.Enqueue(transfer);
            }
            catch (OrleansTransactionAbortedException)
            {
                pair.Aborted.Add(transfer);
            }
            catch (Exception exception) when (exception is OrleansException or TimeoutException)
            {
                // The outcome is unknown, so the transfer may be in both accounts or in neither.
            }
        }
    }

    private static Task AwaitMoreCommits(List<Pair> pairs, Task transferring)
    {
        var wanted = pairs.ConvertAll(static pair => pair.Committed.Count + TransfersPerPhase);
        return Eventually.Holds(
            "every pair commits more transfers",
            () => Task.FromResult(transferring.IsCompleted || pairs.Zip(wanted).All(static one => one.First.Committed.Count >= one.Second)),
            Extended,
            Cancellation);
    }

    // A read aborts if it depends on a prepared transfer that aborts.
    private static async Task<int[]> ReadTransfers(IHost silo, int account)
    {
        int[] transfers = [];
        await Eventually.Holds(
            $"account {account} is read",
            async () => await Record.ExceptionAsync(async () => transfers = await Account(silo, account).Transfers()) is null,
            Extended,
            Cancellation);
        return transfers;
    }

    /// <summary>Two accounts that every one of their transfers changes together, and the outcomes that the caller saw.</summary>
    private sealed record Pair(int First, int Second)
    {
        public int Attempts { get; set; }

        public ConcurrentQueue<int> Committed { get; } = [];

        public List<int> Aborted { get; } = [];
    }
}
