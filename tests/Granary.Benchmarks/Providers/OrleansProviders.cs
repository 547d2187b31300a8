using System.Collections.Concurrent;
using System.Security.Cryptography;
using Granary.Benchmarks.Comparisons;
using Granary.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Orleans.GrainDirectory;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Benchmarks.Providers;

/// <summary>Calls one silo's providers as Orleans does for its grains.</summary>
internal sealed class OrleansProviders(ComparedSilo silo)
{
    public const string Name = "compared";

    private const int Callers = 100;

    // It has 4 KB as JSON.
    private static readonly byte[] LargeValue = RandomNumberGenerator.GetBytes(3000);

    // A workload that reads follows the one that writes its keys.
    private static readonly (string Title, int Callers, Func<OrleansProviders, string, Task> Call)[] All =
    [
        ("states written/s, 100 callers", Callers, static (providers, key) => providers.Write(key, ClientLoad.Value)),
        ("states read/s, 100 callers", Callers, static (providers, key) => providers.Read(key)),
        ("states written/s, one caller", 1, static (providers, key) => providers.Write(key, ClientLoad.Value)),
        ("reminders written/s, 100 callers", Callers, static (providers, key) => providers.Reminders.UpsertRow(Reminder(key))),
        ("directory entries added and removed/s, 100 callers", Callers, static (providers, key) => providers.Enter(key)),
        ("states of 4 KB written/s, 100 callers", Callers, static (providers, key) => providers.Write($"large/{key}", LargeValue)),
        ("states of 4 KB read/s, 100 callers", Callers, static (providers, key) => providers.Read($"large/{key}")),
    ];

    private readonly IGrainStorage _storage = silo.Services.GetRequiredKeyedService<IGrainStorage>(Name);
    private readonly SiloAddress _address = silo.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
    private readonly ConcurrentDictionary<string, GrainState<ComparedState>> _states = new();
    private readonly List<(string Workload, double Rate)> _results = [];

    public static IEnumerable<string> AllWorkloads => All.Select(static workload => workload.Title);

    public string Store => silo.Name;

    /// <summary>Whether only the first two workloads run.</summary>
    public bool IsBrief { get; init; }

    public IEnumerable<string> Workloads => _results.Select(static result => result.Workload);

    private IReminderTable Reminders => field ??= silo.Services.GetRequiredService<IReminderTable>();

    private IGrainDirectory Directory => field ??= silo.Services.GetRequiredKeyedService<IGrainDirectory>(Name);

    public static void AddGranary(ISiloBuilder silo) => silo.UseGranary().AddGranaryGrainStorage(Name).AddGranaryGrainDirectory(Name);

    public double MedianOf(string workload) => Median.Of(_results.FindAll(one => one.Workload == workload), static one => one.Rate);

    /// <summary>Writes states for one round that is not recorded.</summary>
    public Task WarmUp(ClientLoad load, CancellationToken cancellationToken) =>
        load.Measure(Callers, key => Write(key, ClientLoad.Value), cancellationToken);

    /// <summary>Measures one round of a workload, unless this store leaves it out.</summary>
    public async Task Measure(string workload, ClientLoad load, CancellationToken cancellationToken)
    {
        var index = Array.FindIndex(All, one => one.Title == workload);
        if (IsBrief && index >= 2)
        {
            return;
        }

        var (_, callers, call) = All[index];
        var rate = await load.Measure(callers, key => call(this, key), cancellationToken);
        _results.Add((workload, rate.PerSecond));
        Console.Error.WriteLine($"{Store}: {rate.PerSecond:F0} {workload}; {rate.Bytes:F0} bytes allocated for each");
    }

    private static GrainId Grain(string key) => GrainId.Create("compared", key);

    private static ReminderEntry Reminder(string key) =>
        new() { GrainId = Grain(key), ReminderName = "wake", StartAt = DateTime.UtcNow.AddHours(1), Period = TimeSpan.FromHours(1) };

    // Each grain keeps its state with the ETag of its last write.
    private async Task Write(string key, byte[] value)
    {
        var state = _states.GetOrAdd(key, static _ => new GrainState<ComparedState>());
        if (state.ETag is null)
        {
            await _storage.ReadStateAsync("state", Grain(key), state);
        }

        state.State = new ComparedState { Bytes = value };
        await _storage.WriteStateAsync("state", Grain(key), state);
    }

    private Task Read(string key) => _storage.ReadStateAsync("state", Grain(key), new GrainState<ComparedState>());

    private async Task Enter(string key)
    {
        GrainAddress address =
            new() { GrainId = Grain(key), SiloAddress = _address, ActivationId = ActivationId.NewId(), MembershipVersion = new(1) };
        await Directory.Register(address);
        await Directory.Unregister(address);
    }
}
