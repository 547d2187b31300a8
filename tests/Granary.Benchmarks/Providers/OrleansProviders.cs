using System.Collections.Concurrent;
using System.Security.Cryptography;
using Granary.Benchmarks.Comparisons;
using Microsoft.Extensions.DependencyInjection;
using Orleans.GrainDirectory;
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

    private readonly IGrainStorage _storage = silo.Services.GetRequiredKeyedService<IGrainStorage>(Name);
    private readonly SiloAddress _address = silo.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
    private readonly ConcurrentDictionary<string, GrainState<ComparedState>> _states = new();
    private readonly List<(string Workload, double Rate)> _results = [];

    public string Store => silo.Name;

    /// <summary>Whether only the first two workloads run.</summary>
    public bool IsBrief { get; init; }

    public IEnumerable<string> Workloads => _results.Select(static result => result.Workload);

    public double MedianOf(string workload) => Median.Of(_results.FindAll(one => one.Workload == workload), static one => one.Rate);

    public async Task MeasureRound(ClientLoad load, CancellationToken cancellationToken)
    {
        await Measure("states written/s, 100 callers", Callers, key => Write(key, ClientLoad.Value));
        await Measure("states read/s, 100 callers", Callers, Read);
        if (IsBrief)
        {
            return;
        }

        var reminders = silo.Services.GetRequiredService<IReminderTable>();
        var directory = silo.Services.GetRequiredKeyedService<IGrainDirectory>(Name);
        await Measure("states written/s, one caller", 1, key => Write(key, ClientLoad.Value));
        await Measure("reminders written/s, 100 callers", Callers, key => reminders.UpsertRow(Reminder(key)));
        await Measure("directory entries added and removed/s, 100 callers", Callers, key => Enter(directory, key));
        await Measure("states of 4 KB written/s, 100 callers", Callers, key => Write($"large/{key}", LargeValue));
        await Measure("states of 4 KB read/s, 100 callers", Callers, key => Read($"large/{key}"));

        async Task Measure(string workload, int callers, Func<string, Task> call)
        {
            var rate = await load.Measure(callers, call, cancellationToken);
            _results.Add((workload, rate.PerSecond));
            await Console.Error.WriteLineAsync($"{Store}: {rate.PerSecond:F0} {workload}; {rate.Bytes:F0} bytes allocated for each");
        }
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

    private async Task Enter(IGrainDirectory directory, string key)
    {
        GrainAddress address =
            new() { GrainId = Grain(key), SiloAddress = _address, ActivationId = ActivationId.NewId(), MembershipVersion = new(1) };
        await directory.Register(address);
        await directory.Unregister(address);
    }
}
