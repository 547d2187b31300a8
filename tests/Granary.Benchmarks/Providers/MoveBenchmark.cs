using System.Diagnostics;
using System.Net;
using Granary.Benchmarks.Applications;
using Granary.Benchmarks.Documents;
using Granary.Benchmarks.Reports;
using Granary.Client;
using Granary.Orleans;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;
using StackExchange.Redis;

namespace Granary.Benchmarks.Providers;

/// <summary>Measures each step of a move from Redis into an embedded store and back. Each grain has a state and a reminder.</summary>
internal sealed class MoveBenchmark(int grains, Report report)
{
    private const int PayloadBytes = 100;

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("granary-move-");
    private readonly ComparisonTable _table = report.Table($"A move of {grains:N0} grains from Redis, in seconds", "elapsed", "CPU");

    public async Task Run(CancellationToken cancellationToken)
    {
        await using var redis = await RedisServer.Start(cancellationToken);
        try
        {
            await Deploy(redis, static _ => { }, start: null, old => Fill(old, cancellationToken), cancellationToken);
            using (var unstarted = Build(redis, MoveIn))
            {
                await Measure("the dry run", async () => Check(await MoveOf(unstarted.Services).DryRunAsync(cancellationToken)));
            }

            await Deploy(redis, MoveIn, "the first start, which copies the reminders", Finish, cancellationToken);
            await Deploy(redis, MoveIn, "a start after the move has finished", static _ => Task.CompletedTask, cancellationToken);
            await Deploy(redis, MoveBack, "the way back, when nothing has changed", static _ => Task.CompletedTask, cancellationToken);
        }
        finally
        {
            _home.Delete(recursive: true);
        }

        async Task Finish(IServiceProvider services)
        {
            await Measure("moving all states", async () => Check(await MoveOf(services).FinishAsync(cancellationToken)));
            var status = await services.GetRequiredService<IGranaryClient>().GetStatusAsync(cancellationToken);
            Console.Error.WriteLine($"The store has {status.DatabaseBytesInUse >> 20} MiB.");
        }
    }

    private static void MoveIn(ISiloBuilder silo) => silo.UseGranary().MoveToGranary();

    // The handlers of other benchmarks cannot keep their states in Redis.
    private static void MoveBack(ISiloBuilder silo) => silo.UseGranary().MoveBackFromGranary().Services
        .PostConfigure<GrainTypeOptions>(static grains => grains.Classes.ExceptWith([typeof(HandlingCounterGrain), typeof(TallyGrain)]));

    private static GranaryMove MoveOf(IServiceProvider services) => services.GetRequiredService<GranaryMove>();

    // Orleans loads the reminders after the start, and the store flushes after a step.
    private static async Task AwaitIdle()
    {
        for (var before = TimeSpan.Zero; Environment.CpuUsage.TotalTime - before > TimeSpan.FromMilliseconds(100);)
        {
            before = Environment.CpuUsage.TotalTime;
            await Task.Delay(TimeSpan.FromSeconds(1));
        }
    }

    private void Check(GranaryMoveReport moved)
    {
        Console.Error.WriteLine(moved);
        if (moved.Moved != grains)
        {
            throw new InvalidOperationException($"{moved.Moved} of {grains} states have moved.");
        }
    }

    private async Task Measure(string step, Func<Task> run)
    {
        await AwaitIdle();
        var (start, cpu) = (Stopwatch.GetTimestamp(), Environment.CpuUsage.TotalTime);
        await run();
        var elapsed = Stopwatch.GetElapsedTime(start);
        _table.Row(step, "F1", Better.Neither, elapsed.TotalSeconds, (Environment.CpuUsage.TotalTime - cpu).TotalSeconds, null, false);
    }

    private async Task Deploy(
        RedisServer redis, Action<ISiloBuilder> configure, string? start, Func<IServiceProvider, Task> serve, CancellationToken token)
    {
        using var host = Build(redis, configure);
        await (start is null ? host.StartAsync(token) : Measure(start, () => host.StartAsync(token)));
        await serve(host.Services);
        await host.StopAsync(token);
    }

    private IHost Build(RedisServer server, Action<ISiloBuilder> configure)
    {
        var redis = ConfigurationOptions.Parse($"127.0.0.1:{server.Port},asyncTimeout=60000");
        var builder = Host.CreateApplicationBuilder(new HostApplicationBuilderSettings { ContentRootPath = _home.FullName });
        builder.Logging.ClearProviders();
        builder.Configuration["Granary:ListenClientUrls"] = "http://127.0.0.1:0";
        builder.UseOrleans(silo => configure(silo
            .ConfigureEndpoints(IPAddress.Loopback, LoopbackPorts.Take(), gatewayPort: 0)
            .UseRedisClustering(options => options.ConfigurationOptions = redis)
            .UseRedisReminderService(options => options.ConfigurationOptions = redis)
            .AddRedisGrainStorageAsDefault(options => options.ConfigurationOptions = redis)));
        return builder.Build();
    }

    private Task Fill(IServiceProvider services, CancellationToken cancellationToken)
    {
        var (storage, reminders) = (services.GetRequiredService<IGrainStorage>(), services.GetRequiredService<IReminderTable>());
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = 1000, CancellationToken = cancellationToken };
        return Parallel.ForAsync(0, grains, parallel, async (number, token) =>
        {
            var grain = services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>(number).GetGrainId();
            var state = new GrainState<Counter>(new Counter { Count = number, Bytes = new byte[PayloadBytes] });
            var day = TimeSpan.FromDays(1);
            await storage.WriteStateAsync("state", grain, state, token);
            var reminder = new ReminderEntry { GrainId = grain, ReminderName = "wake", StartAt = DateTime.UtcNow + day, Period = day };
            await reminders.UpsertRow(reminder, token);
        });
    }
}
