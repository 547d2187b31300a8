using System.Collections.Concurrent;
using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Reports;
using Granary.Orleans;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Providers;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Benchmarks.Providers;

/// <summary>Compares indexes and the outbox with plain reads and writes, on an embedded store with many indexed states.</summary>
internal sealed class IndexComparison(CompareOptions options, int states, Report report)
{
    private const int Callers = 100;

    private readonly ConcurrentDictionary<string, object> _written = new();
    private IGrainStorage _storage = null!;
    private long _values;

    public async Task Run(CancellationToken cancellationToken)
    {
        await using var silo = await ComparedSilo.Start("embedded Granary", static silo => silo.UseGranary()
            .AddGranaryIndex<IndexedState>("email", static state => state.Email, unique: true)
            .AddGranaryIndex<IndexedState>("score", static state => state.Score));
        _storage = silo.Services.GetRequiredKeyedService<IGrainStorage>(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME);
        var queries = silo.Services.GetRequiredService<GrainStates>();
        var grains = silo.Services.GetRequiredService<IGrainFactory>();
        await Fill(cancellationToken);
        await Eventually.Holds("the index is complete", IsComplete, TimeSpan.FromMinutes(5), cancellationToken);

        var table = report.Table($"Indexes and the outbox, with {states:N0} states", "plain", "with them");
        await Compare("reads by key or lookups/s, one caller", 1, Read, Find);
        await Compare("reads by key or lookups/s, 100 callers", Callers, Read, Find);
        await Compare("writes/s that keep both indexed values", Callers, WritePlain, key => WriteIndexed(key, changesValues: false));
        await Compare("writes/s that change both indexed values", Callers, WritePlain, key => WriteIndexed(key, changesValues: true));
        foreach (var callers in (int[])[1, Callers])
        {
            await Compare($"writes with an item/s, {callers} at a time", callers, key => Publish(key, false), key => Publish(key, true));
        }

        async Task<bool> IsComplete() => (await queries.GetIndexStatusAsync<IndexedState>("email", cancellationToken)).IsComplete;

        Task Read(string key) => _storage.ReadStateAsync("state", GrainOf(Random.Shared.Next(states)), new GrainState<IndexedState>());

        async Task Find(string key) =>
            _ = await queries.Find<IndexedState>("email", EmailOf(Random.Shared.Next(states))).SingleAsync(cancellationToken);

        Task Publish(string key, bool usesOutbox) => grains.GetGrain<IPublishingGrain>(key).WriteAndPublish(usesOutbox);

        async Task Compare(string name, int callers, Func<string, Task> plain, Func<string, Task> other)
        {
            List<(double Plain, double Other)> rounds = [];
            while (rounds.Count < options.Rounds)
            {
                var load = new ClientLoad(options);
                var first = await load.Measure(callers, plain, cancellationToken);
                rounds.Add((first.PerSecond, (await load.Measure(callers, other, cancellationToken)).PerSecond));
            }

            table.Row(name, "F0", Better.More, Median.Of(rounds, static one => one.Plain), Median.Of(rounds, static one => one.Other));
        }
    }

    private static GrainId GrainOf(int number) => GrainId.Create("filled", $"{number}");

    private static string EmailOf(long number) => $"user{number}@example.com";

    private Task Fill(CancellationToken cancellationToken) =>
        Parallel.ForAsync(0, states, new ParallelOptions { MaxDegreeOfParallelism = 400, CancellationToken = cancellationToken }, Write);

    private async ValueTask Write(int number, CancellationToken cancellationToken)
    {
        var state = new IndexedState { Email = EmailOf(number), Score = number % 1000, Bytes = ClientLoad.Value };
        await _storage.WriteStateAsync("state", GrainOf(number), new GrainState<IndexedState>(state), cancellationToken);
        if ((number + 1) % 100_000 == 0)
        {
            Console.Error.WriteLine($"{number + 1:N0} states");
        }
    }

    // Each grain keeps its state with the ETag of its last write.
    private GrainState<T> StateOf<T>(string key)
        where T : new() => (GrainState<T>)_written.GetOrAdd(typeof(T).Name + key, static _ => new GrainState<T>(new T()));

    private Task WritePlain(string key)
    {
        var state = StateOf<PlainState>(key);
        state.State = new PlainState { Email = EmailOf(1), Score = 1, Bytes = ClientLoad.Value };
        return _storage.WriteStateAsync("state", GrainId.Create("plain", key), state);
    }

    private Task WriteIndexed(string key, bool changesValues)
    {
        var state = StateOf<IndexedState>(key);
        if (changesValues || state.ETag is null)
        {
            var value = states + Interlocked.Increment(ref _values);
            state.State = new IndexedState { Email = EmailOf(value), Score = value % 1000, Bytes = ClientLoad.Value };
        }

        return _storage.WriteStateAsync("state", GrainId.Create("indexed", key), state);
    }

    [GenerateSerializer]
    internal class PlainState
    {
        [Id(0)]
        public string Email { get; init; } = "";

        [Id(1)]
        public long Score { get; init; }

        [Id(2)]
        public byte[] Bytes { get; init; } = [];
    }

    [GenerateSerializer]
    internal sealed class IndexedState : PlainState;
}
