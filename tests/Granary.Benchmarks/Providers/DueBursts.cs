using System.Diagnostics;
using Granary.Benchmarks.Reports;
using Granary.Orleans;
using Granary.Orleans.Testing;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Storage;
using Orleans.Streams;

namespace Granary.Benchmarks.Providers;

/// <summary>Measures items and expiries that fall due together, and how late the items of another stream arrive meanwhile.</summary>
/// <param name="count">The size of each burst.</param>
/// <param name="report">Takes the results.</param>
internal sealed class DueBursts(int count, Report report)
{
    private static readonly ParallelOptions Concurrency = new() { MaxDegreeOfParallelism = 200 };
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan MaxDuration = TimeSpan.FromMinutes(5);

    private readonly LeadingClock _clock = new();

    public async Task Run(CancellationToken cancellationToken)
    {
        await using var silo = await ComparedSilo.Start("embedded Granary", silo => silo.UseGranary()
            .AddGranaryExpiry<Pass>(static pass => pass.ExpiresAt).Services.AddGranaryTestClock(_clock));
        var services = silo.Services;
        var orleans = services.GetRequiredService<IClusterClient>();
        var streams = orleans.GetStreamProvider(GranaryQueueStreams.ProviderName);
        var scheduler = services.GetRequiredService<GranaryScheduler>();
        var storage = services.GetRequiredKeyedService<IGrainStorage>("Default");
        var probes = streams.GetStream<DateTimeOffset>(HandlingCounterGrain.Namespace, "probes");

        var many = await MeasureItems(streamCount: 100);
        var one = await MeasureItems(streamCount: 1);
        var expiries = await Measure(
            (i, time) => storage.WriteStateAsync("state", GrainId.Create("pass", $"{i}"), new GrainState<Pass>(new() { ExpiresAt = time })),
            async () => await services.GetRequiredService<Client.IGranaryClient>().GetAsync(LastPass(), cancellationToken) is null);
        Add($"{count:N0} items that are due together", ("100 streams", many), ("one stream", one));
        Add($"{count:N0} states that expire together", ("items of 100 streams", many), ("expiries", expiries));

        // The states expire in the order of their keys.
        string LastPass() => $"orleans/default/storage/Default/state/pass/{new string('9', $"{count}".Length - 1)}/state";

        Task<Burst> MeasureItems(int streamCount) => Measure(
            (i, time) => scheduler.ScheduleAsync(
                streams.GetStream<int>(HandlingCounterGrain.Namespace, $"{streamCount}-{i % streamCount}"), i, time, id: null,
                cancellationToken),
            async () => await orleans.GetGrain<ICountingGrain>($"{streamCount}-0", typeof(HandlingCounterGrain).FullName).Count()
                == count / streamCount);

        async Task<Burst> Measure(Func<int, DateTimeOffset, Task> add, Func<Task<bool>> isNearlyDone)
        {
            var dueAt = _clock.GetUtcNow().AddDays(1);
            await Parallel.ForAsync(0, count, Concurrency, async (i, _) => await add(i, dueAt));
            await Console.Error.WriteLineAsync($"{DateTime.Now:T} stored {count} for one time".AsMemory(), cancellationToken);
            await probes.OnNextAsync(DateTimeOffset.UtcNow);
            await services.WaitForGranaryIdleAsync(MaxDuration, cancellationToken);
            HandlingCounterGrain.LateMilliseconds.Clear();

            var (start, cpu) = (Stopwatch.GetTimestamp(), Environment.CpuUsage.TotalTime);
            _clock.Lead += TimeSpan.FromDays(1);
            await Eventually.Holds("the burst is over", Probe, MaxDuration, cancellationToken);
            await services.WaitForGranaryIdleAsync(MaxDuration, cancellationToken);
            var burst = new Burst(
                (Environment.CpuUsage.TotalTime - cpu).TotalSeconds, Stopwatch.GetElapsedTime(start).TotalSeconds,
                HandlingCounterGrain.LateMilliseconds.Max());
            await Console.Error.WriteLineAsync($"{DateTime.Now:T} {burst}".AsMemory(), cancellationToken);
            return burst;

            async Task<bool> Probe()
            {
                await scheduler.ScheduleAsync(probes, DateTimeOffset.UtcNow, _clock.GetUtcNow(), id: null, cancellationToken);
                await Task.Delay(ProbeInterval, cancellationToken);
                return await isNearlyDone();
            }
        }
    }

    private void Add(string title, (string Name, Burst Burst) first, (string Name, Burst Burst) second)
    {
        var table = report.Table(title, first.Name, second.Name);
        table.Row("CPU of the silo and its store, s", "F1", Better.Less, first.Burst.Cpu, second.Burst.Cpu);
        table.Row("duration, s", "F1", Better.Less, first.Burst.Seconds, second.Burst.Seconds);
        table.Row("longest delay of another stream's due item, ms", "F0", Better.Less, first.Burst.Late, second.Burst.Late);
    }

    private sealed record Burst(double Cpu, double Seconds, double Late);

    private sealed class LeadingClock : TimeProvider
    {
        public TimeSpan Lead { get; set; }

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Lead;
    }
}

[GenerateSerializer]
internal sealed class Pass
{
    [Id(0)]
    public DateTimeOffset ExpiresAt { get; set; }
}

internal interface IPassGrain : IGrainWithStringKey;

/// <summary>Declares the type of the expiring states. It is never activated.</summary>
internal sealed class PassGrain : Grain<Pass>, IPassGrain;
