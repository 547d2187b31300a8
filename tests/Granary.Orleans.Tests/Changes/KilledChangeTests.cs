using System.Diagnostics;
using Granary.Orleans.Tests.OneTxn;
using Granary.Orleans.Tests.Queues;
using Granary.Orleans.Tests.Transactions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Storage;

namespace Granary.Orleans.Tests.Changes;

/// <summary>A silo is killed again and again during an update and a clear, while grains move their states within the index.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class KilledChangeTests(BothServers servers)
{
    private const int Accounts = 1200;
    private const int Kept = 800;
    private const int Ages = 1000;
    private const int MaxKills = 30;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    // It is a second cluster of the service, so that the grains stay with the test.
    internal static void Configure(ISiloBuilder silo, int seed)
    {
        AccountCluster.AddIndexes(silo.Configure<ClusterOptions>(cluster => cluster.ClusterId = $"{cluster.ServiceId}-{seed}"));
        silo.Services.AddHostedService<Changer>();
    }

    // The model: the notes get one "u" from the update, and the tags count the grain's acknowledged writes.
    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Each_state_is_updated_once_and_no_acknowledged_write_is_lost(Product product)
    {
        var seed = Seeds.Next();
        var random = new Random(seed);
        var store = servers.Of(product).Address;
        await using var cluster = new QueueCluster(store) { Options = static queues => queues.QueueCount = 4 };
        await cluster.AddAccountSilo(AccountCluster.AddIndexes);
        await Task.WhenAll(Enumerable.Range(0, Accounts).Select(number =>
            cluster.Save($"{number:D4}", new Account { Age = number % Ages, Tags = [number < Kept ? "kept" : "cleared", "0"] })));
        var states = cluster.States();
        var writes = new int[Kept];
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var writing = Task.WhenAll(Enumerable.Range(0, 8).Select(writer => Write(writer, new Random(seed + writer))));

        var kills = 0;
        for (; await Done() < Accounts + Accounts - Kept; kills++)
        {
            var killAt = Math.Min(await Done() + random.Next(150, 400), Accounts + Accounts - Kept);
            string[] arguments = ["changes", store, cluster.Id, $"{LoopbackPorts.Take()}", $"{kills}"];
            await using var worker = new Daemon(Tool.Start(EntryPoint.Program, arguments));
            await Eventually.Holds(
                $"seed {seed} reaches {killAt}", async () => worker.HasExited || await Done() >= killAt, Extended, Cancellation);
            await worker.Kill(Cancellation);
            Assert.True(kills < MaxKills, $"Seed {seed} makes no progress: {string.Join('\n', worker.Lines)}");
        }

        await ending.CancelAsync();
        await writing;
        var stored = await states.List<Account>(typeof(UserGrain)).Select(static found => found.State!).ToListAsync(Cancellation);
        Assert.Equal(writes.Select(static count => $"u {count}"), stored.Select(static account => $"{account.Notes} {account.Tags[1]}"));
        Assert.Equal(Kept, await states.FindInRange<Account>("age").CountAsync(Cancellation));
        Assert.True(kills >= 3 && writes.Sum() > 0, $"Seed {seed} has {kills} kills.");

        // Counts the updates and the clears.
        async Task<int> Done()
        {
            var all = await states.List<Account>(typeof(UserGrain)).ToListAsync(Cancellation);
            return all.Count(static found => found.State!.Notes != "") + (2 * (Accounts - all.Count));
        }

        async Task Write(int writer, Random choices)
        {
            while (!ending.IsCancellationRequested)
            {
                var (number, age) = ((choices.Next(Kept / 8) * 8) + writer, choices.Next(Ages));
                try
                {
                    await cluster.In($"{number:D4}", grain =>
                    {
                        grain.State.State = grain.State.State with { Age = age, Tags = ["kept", $"{writes[number] + 1}"] };
                        return grain.State.WriteStateAsync();
                    });
                    writes[number]++;
                }
                catch (InconsistentStateException)
                {
                    // The update has come first, and the next activation reads it.
                }
            }
        }
    }

    private sealed class Changer(GrainStates states, IHostApplicationLifetime lifetime) : BackgroundService
    {
        private const int MaxCalls = 400;

        private int _calls;

        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            await Task.Delay(Timeout.Infinite, lifetime.ApplicationStarted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var options = new ClearOptions { MaxPerSecond = 200 };
            var all = states.FindInRange<Account>("age");
            await all.UpdateAsync("mark", Mark, options, stoppingToken);
            await states.Find<Account>("tag", "cleared").ClearAsync(options, stoppingToken);
        }

        // On a busy machine, the test's own kill can come after the update's end.
        private Account Mark(Account account)
        {
            if (Interlocked.Increment(ref _calls) == MaxCalls)
            {
                Process.GetCurrentProcess().Kill();
            }

            return account with { Notes = account.Notes + "u" };
        }
    }
}
