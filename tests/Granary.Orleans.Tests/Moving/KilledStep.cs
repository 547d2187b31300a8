using System.Diagnostics;
using System.Text.Json;
using Orleans.Runtime;
using static Granary.Orleans.Tests.Moving.MovingApplication;

namespace Granary.Orleans.Tests.Moving;

/// <summary>One deployment of a <see cref="RandomMove"/>, in a process that kills itself after a number of calls to Granary.</summary>
/// <remarks>It prints a line when it has started, and one after each write.</remarks>
internal sealed record KilledStep(
    OldDatabase Old, string Store, string Service, int Attempt, int Port, Stage Stage, bool Finishes, KeyValuePair<string, int>[] Writes)
{
    public const int RefusedExitCode = 3;
    public const string Acknowledgment = "acknowledged";

    public int Calls { get; init; }

    /// <summary>The last generation that a silo at this port may have had.</summary>
    public int Generation { get; init; }

    /// <summary>A process that starts several silos in a second runs ahead of the clock, and a lower generation counts as dead.</summary>
    public static void PassGeneration(int generation)
    {
        while (SiloAddress.AllocateNewGeneration() < generation)
        {
        }
    }

    public string[] Arguments() => ["move-step", JsonSerializer.Serialize(this)];

    public static async Task<int> Run(string[] arguments)
    {
        var step = JsonSerializer.Deserialize<KilledStep>(arguments[0])!;
        PassGeneration(step.Generation);
        var calls = 0;
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == "Granary.Client",
            Sample = static (ref _) => ActivitySamplingResult.AllData,
            ActivityStopped = _ => KillIf(Interlocked.Increment(ref calls) == step.Calls),
        };
        ActivitySource.AddActivityListener(listener);
        var application = new MovingApplication(step.Old, step.Store, step.Service) { Attempt = step.Attempt };
        var silo = new RunningSilo(application.Build(step.Stage, step.Port));
        try
        {
            await silo.Host.StartAsync();
        }
        catch (OrleansConfigurationException)
        {
            return RefusedExitCode;
        }

        Console.WriteLine(Acknowledgment);
        var finishing = step.Finishes ? silo.Move.FinishAsync() : Task.CompletedTask;
        foreach (var (key, value) in step.Writes)
        {
            await silo.Set(key, value);
            Console.WriteLine(Acknowledgment);
        }

        await finishing;
        KillIf(true);
        return 0;
    }

    private static void KillIf(bool isDue)
    {
        if (isDue)
        {
            Process.GetCurrentProcess().Kill();
        }
    }
}
