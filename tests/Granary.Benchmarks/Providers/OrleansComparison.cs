using System.Security.Cryptography;
using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;
using Orleans.Hosting;
using StackExchange.Redis;

namespace Granary.Benchmarks.Providers;

/// <summary>Compares Orleans providers for Redis, PostgreSQL and Granary: grain state, reminders and the grain directory.</summary>
internal sealed class OrleansComparison(CompareOptions options, Report report)
{
    private const string StateKeys = "orleans/default/storage/compared/state/compared/key/";

    // The runtime recompiles hot methods in the background, which takes CPU time from the first rounds.
    private const int WarmUpRounds = 3;

    private static readonly string[] Splits = [$"{StateKeys}000025", $"{StateKeys}000050", $"{StateKeys}000075"];

    private static readonly Dictionary<(string Other, string Ours, string Workload), double> Targets = new()
    {
        [("Redis", "embedded Granary", "states written/s, 100 callers")] = 2.5,
        [("Redis", "embedded Granary", "states read/s, 100 callers")] = 8,
        [("Redis", "embedded Granary", "states written/s, one caller")] = 1,
        [("Redis", "Granary", "states written/s, 100 callers")] = 1.5,
        [("Redis with two replicas", "three members with a secret", "states written/s, 100 callers")] = 1,
    };

    /// <summary>Measures, and prints a table for each of Granary's deployments beside each other store.</summary>
    public async Task Run(CancellationToken cancellationToken)
    {
        await using var redis = await RedisServer.Start(cancellationToken);
        await using var replicated = new ReplicatedRedis();
        await replicated.Start(cancellationToken);
        await using var postgres = await PostgresServer.Start(cancellationToken);
        await postgres.MakeAdoNetTables(cancellationToken);
        await using var server = await Server.Start(Product.Granary, cancellationToken, LoadedServer.Quota);
        await using var members = await RaftGroup.Start(Product.Granary, 3, cancellationToken);
        var secret = RandomNumberGenerator.GetHexString(64);
        await using var closed = await RaftGroup.Start(Product.Granary, 3, cancellationToken, $"--secret={secret}");
        await using var split = await Server.Start(
            Product.Granary, cancellationToken, $"--initial-range-splits={string.Join(',', Splits)}");
        await using var onRedis = await ComparedSilo.Start("Redis", silo => AddRedis(silo, $"127.0.0.1:{redis.Port}"));
        await using var onReplicas = await ComparedSilo.Start("Redis with two replicas", replicated.AddTo);
        await using var onPostgres = await ComparedSilo.Start("PostgreSQL", silo => AddAdoNet(silo, postgres.ConnectionString()));
        await using var remote = await ComparedSilo.Start("Granary", OrleansProviders.AddGranary, server);
        await using var embedded = await ComparedSilo.Start("embedded Granary", OrleansProviders.AddGranary);
        await using var onMembers = await ComparedSilo.Start("three members", OrleansProviders.AddGranary, members.Servers);
        await using var onClosed = await ComparedSilo.Start("three members with a secret", AddWithSecret, closed.Servers);
        await using var onRanges = await ComparedSilo.Start("four key ranges", OrleansProviders.AddGranary, split);
        OrleansProviders withReplicas = new(onReplicas) { IsBrief = true };
        OrleansProviders[] others = [new(onRedis), new(onPostgres) { IsBrief = true }, withReplicas];
        OrleansProviders plain = new(onMembers) { IsBrief = true }, secured = new(onClosed) { IsBrief = true };
        OrleansProviders[] ours = [new(remote), new(embedded), plain, secured, new(onRanges) { IsBrief = true }];

        for (var round = 0; round < WarmUpRounds; round++)
        {
            foreach (var providers in others.Concat(ours))
            {
                await providers.WarmUp(new ClientLoad(options), cancellationToken);
            }
        }

        // The stores take turns within a workload, so that a change in the machine's speed affects all of them.
        foreach (var workload in OrleansProviders.AllWorkloads.SelectMany(workload => Enumerable.Repeat(workload, options.Rounds)))
        {
            foreach (var providers in others.Concat(ours))
            {
                await providers.Measure(workload, new ClientLoad(options), cancellationToken);
            }
        }

        await RequireStatesInEachRange(split, cancellationToken);
        foreach (var other in others.Except([withReplicas]))
        {
            Array.ForEach(ours, providers => Print(other, providers));
        }

        Print(withReplicas, secured);
        Print(plain, secured);

        void AddWithSecret(ISiloBuilder silo)
        {
            silo.Configuration["Granary:Secret"] = secret;
            OrleansProviders.AddGranary(silo);
        }
    }

    private static async Task RequireStatesInEachRange(Server server, CancellationToken cancellationToken)
    {
        await using var client = new Client.GranaryClient(server.Address);
        Client.Bytes[] bounds = [StateKeys, .. Splits, Client.KeyRange.Prefix(StateKeys).End];
        foreach (var (start, end) in bounds.Zip(bounds.Skip(1)))
        {
            var read = await client.RangeAsync(Client.KeyRange.Between(start, end), new() { CountOnly = true }, cancellationToken);
            if (read.Count == 0)
            {
                throw new InvalidOperationException($"The key range at {start} has no state. Adjust the splits to the load's keys.");
            }
        }
    }

    public static void AddRedis(ISiloBuilder silo, string endpoint)
    {
        var configuration = ConfigurationOptions.Parse(endpoint);
        silo.AddRedisGrainStorage(OrleansProviders.Name, storage => storage.ConfigurationOptions = configuration);
        silo.UseRedisReminderService(reminders => reminders.ConfigurationOptions = configuration);
        silo.AddRedisGrainDirectory(OrleansProviders.Name, entries => entries.ConfigurationOptions = configuration);
    }

    private static void AddAdoNet(ISiloBuilder silo, string connection) => silo.AddAdoNetGrainStorage(OrleansProviders.Name, storage =>
    {
        storage.Invariant = "Npgsql";
        storage.ConnectionString = connection;
    });

    private void Print(OrleansProviders other, OrleansProviders ours)
    {
        var table = report.Table($"Orleans' providers: {ours.Store} beside {other.Store}", other.Store, ours.Store);
        foreach (var workload in ours.Workloads.Intersect(other.Workloads))
        {
            var target = Targets.TryGetValue((other.Store, ours.Store, workload), out var bound) ? bound : default(double?);
            table.Row(workload, "F0", Better.More, other.MedianOf(workload), ours.MedianOf(workload), isPrincipal: true, target);
        }
    }
}
