using System.Net;
using Granary.Orleans.Internals;
using Granary.Orleans.Tests.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using static Granary.Orleans.Tests.ComparedStores;

namespace Granary.Orleans.Tests.Moving;

/// <summary>The silos of one application, before, during and after its move.</summary>
public sealed record MovingApplication(OldDatabase Old, string Store, string Service)
{
    public const string Streams = "memory";

    /// <summary>What a silo's configuration has.</summary>
    public enum Stage
    {
        /// <summary>Only the old providers.</summary>
        Old,

        /// <summary>The old providers, and a rehearsal of the move.</summary>
        Rehearsal,

        /// <summary>The old providers, and the move.</summary>
        In,

        /// <summary>Only Granary's providers.</summary>
        Moved,

        /// <summary>The old providers, and the way back.</summary>
        Back,

        /// <summary>The old providers, and another storage that is Granary's, without a move.</summary>
        Mixed,
    }

    public RecordedLog Log { get; } = new();

    public int Attempt { get; init; } = 1;

    public string[] Abandoned { get; init; } = [];

    /// <summary>ADO.NET cannot tell the counters from the other grains that have their kind of state.</summary>
    public Func<IReadOnlyList<GrainId>, GrainId?>? ChooseGrain { get; init; } = static likely =>
        likely.Select(static grain => (GrainId?)grain).FirstOrDefault(static grain => $"{grain?.Type}" == "counter");

    public string[] Storages { get; init; } = [];

    public string Prefix => $"orleans/{Service}/";

    public IHost Build(Stage stage, int port, Action<ISiloBuilder>? configure = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Logging.SetMinimumLevel(LogLevel.Warning).AddFilter("Granary", LogLevel.Information).AddProvider(Log);
        builder.Services.AddGranaryClient(stage == Stage.Old && Old.Kind == Kind.Granary ? Old.Connection : Store);
        builder.UseOrleans(silo =>
        {
            silo.AddMemoryStreams(Streams, static streams => streams.ConfigurePartitioning(1))
                .AddLogStorageBasedLogConsistencyProvider(LedgerGrain.Provider)
                .UseTransactions()
                .Configure<ClusterOptions>(options => options.ClusterId = options.ServiceId = Service)
                .Configure<ReminderOptions>(static options => options.MinimumReminderPeriod = TimeSpan.FromMilliseconds(100))
                .ConfigureEndpoints(IPAddress.Loopback, port, gatewayPort: 0);
            (stage == Stage.Moved ? new OldDatabase(Kind.Granary, Store) : Old).AddProviders(silo);
            configure?.Invoke(silo);
            _ = stage switch
            {
                Stage.In or Stage.Rehearsal => silo.MoveToGranary(ConfigureMove),
                Stage.Back => silo.MoveBackFromGranary(ConfigureMove),
                Stage.Mixed => silo.AddGranaryGrainStorage("extra"),
                _ => silo,
            };
        });
        return builder.Build();

        void ConfigureMove(GranaryMoveOptions move)
        {
            move.IsRehearsal = stage == Stage.Rehearsal;
            move.OldStore = Old.Kind == Kind.Granary ? Old.Connection : null;
            move.Attempt = Attempt;
            move.ChooseGrain = ChooseGrain;
            Array.ForEach(Abandoned, move.Abandoned.Add);
            Array.ForEach(Storages, move.Storages.Add);
        }
    }

    /// <summary>Follows the remedy that gives something up.</summary>
    public MovingApplication Abandoning(string refusal) =>
        this with { Abandoned = [.. Abandoned, refusal.Split("\" to GranaryMoveOptions.Abandoned")[0].Split('"')[^1]] };

    public async Task<GranaryMoveReport> DryRun(Action<ISiloBuilder>? configure = null)
    {
        var host = Build(Stage.In, LoopbackPorts.Take(), configure);
        await using var disposal = (IAsyncDisposable)host;
        return await host.Services.GetRequiredService<GranaryMove>().DryRunAsync(TestContext.Current.CancellationToken);
    }

    /// <summary>Starts a silo, runs a step in it, and stops it.</summary>
    public async Task Run(Stage stage, Func<RunningSilo, Task> step, Action<ISiloBuilder>? configure = null)
    {
        await using var silo = await Start(stage, configure);
        await step(silo);
    }

    public async Task<RunningSilo> Start(Stage stage, Action<ISiloBuilder>? configure = null, int? port = null)
    {
        var silo = new RunningSilo(Build(stage, port ?? LoopbackPorts.Take(), configure));
        try
        {
            await silo.Host.StartAsync(TestContext.Current.CancellationToken);
            return silo;
        }
        catch
        {
            // Orleans refuses to stop such a silo, whose grain directory would then occupy a CPU.
            var directory = Type.GetType($"{OrleansInternals.GrainDirectoryClass}, Orleans.Runtime", throwOnError: true)!;
            await (Task)directory.GetMethod("StopAsync")!.Invoke(silo.Host.Services.GetRequiredService(directory), [])!;
            await ((IAsyncDisposable)silo.Host).DisposeAsync();
            throw;
        }
    }
}
