using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>With the outbox and a saved token, a chain of grains changes each state exactly once for each item.</summary>
public sealed class LedgerTests(BothServers servers)
{
    private const int Accounts = 8;
    private const int Hops = 12;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_total_stays_the_same_through_kills_and_writes_with_unknown_outcomes()
    {
        var random = new Random(Seeds.Next("GRANARY_SEED"));
        await using var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        cluster.Options = static queues => queues.QueueCount = 4;

        // A deposit can share a txn with a transfer, and its outcome must be known.
        var isDepositing = false;
        await AddSilo();
        var deposits = 0;
        for (var round = 0; round < Tier.Count(quick: 1, full: 10); round++)
        {
            var victim = await AddSilo();
            var before = await Total();
            Volatile.Write(ref isDepositing, true);
            for (var i = 0; i < 20; i++, deposits++)
            {
                await cluster.Stream<int>($"{i % Accounts}", TransferGrain.Namespace).OnNextAsync(Hops);
            }

            Volatile.Write(ref isDepositing, false);
            await Eventually.Holds("transfers are in flight", async () => await Total() > before + 30, Generous, Cancellation);
            await cluster.Kill(victim);
        }

        // An entry is deleted only after its successor is stored.
        await Eventually.Holds("the queues drain", async () => await cluster.CountEntries() == 0, Extended, Cancellation);
        Assert.Equal(deposits * Hops, await Total());
        Assert.Empty(await cluster.ListLetters());
        Assert.Equal(0, cluster.Log.CountOf("is not an entry of its queue"));

        async Task<int> Total() =>
            (await cluster.States().List<Ledger>(typeof(TransferGrain)).ToListAsync(Cancellation)).Sum(static one => one.State!.Balance);

        async Task<IHost> AddSilo()
        {
            var host = await cluster.AddAccountSilo();
            host.Calls().OnWrite = request =>
            {
                lock (random)
                {
                    var fails = !Volatile.Read(ref isDepositing) && FaultyCalls.HasKey(request, "/transfer/") && random.Next(25) == 0;
                    return Task.FromResult(fails ? (WriteFault)random.Next(1, 3) : WriteFault.None);
                }
            };
            return host;
        }
    }

    [GenerateSerializer]
    internal sealed class Ledger
    {
        [Id(0)]
        public int Balance { get; set; }

        [Id(1)]
        public StreamSequenceToken? Token { get; set; }
    }

    /// <summary>Keeps one unit of each amount, and passes the rest to another account.</summary>
    [ImplicitStreamSubscription(Namespace)]
    internal sealed class TransferGrain(GranaryOutbox outbox) : Grain<Ledger>, IGrainWithStringKey, IStreamSubscriptionObserver
    {
        public const string Namespace = "transfers";

        public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
            handleFactory.Create<int>().ResumeAsync(Receive, State.Token);

        private async Task Receive(int amount, StreamSequenceToken? token)
        {
            State.Balance++;
            State.Token = token;
            if (amount > 1)
            {
                var streams = this.GetStreamProvider(GranaryQueueStreams.ProviderName);
                outbox.Add(streams.GetStream<int>(Namespace, $"{(State.Balance + amount) % Accounts}"), amount - 1);
            }

            try
            {
                await WriteStateAsync();
            }
            catch
            {
                DeactivateOnIdle();
                throw;
            }
        }
    }
}
