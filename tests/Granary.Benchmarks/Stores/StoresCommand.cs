using System.CommandLine;

namespace Granary.Benchmarks.Stores;

/// <summary>The <c>stores</c> command.</summary>
internal static class StoresCommand
{
    private static readonly TimeSpan DefaultDuration = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan DefaultGateDuration = TimeSpan.FromMinutes(10);

    public static Command Create()
    {
        var only = new Option<StoresPart[]>("--only")
        {
            Description = "The parts to run. [default: all but the gate]",
            AllowMultipleArgumentsPerToken = true,
        };
        var stores = Number("--stores", "The number of stores. [default: 30, and 100 for the gate]", 1, 200);
        var megabytes = Number("--megabytes", "The data in each store; the gate's are empty. [default: 10]", 1, 1000);
        var election = Number("--election-timeout", "The election timeout of both products, in ms. [default: 1000]", 500, 50_000);
        var cap = Number("--cpu-percent", "Each member's share of a core in the part scale. [default: 20]", 5, 6400);
        var duration = BenchCommand.Duration("--duration", "The length of one measurement.", DefaultDuration);
        var gateDuration = BenchCommand.Duration("--gate-duration", "The length of the gate's load.", DefaultGateDuration);
        return MeasuringCommand.Create(
            "stores",
            "Compare named stores on three members with as many etcd clusters, and with six members, which needs root.",
            [only, stores, megabytes, election, cap, duration, gateDuration],
            async (parsed, isQuick, report, cancellationToken) =>
            {
                var parts = parsed.GetValue(only) is { Length: > 0 } given ? given : Enum.GetValues<StoresPart>()[..^1];
                var options = new StoresOptions(
                    parsed.GetValue(stores) ?? 30,
                    parsed.GetValue(megabytes) ?? (isQuick ? 1 : 10),
                    parsed.GetValue(duration) ?? DefaultDuration,
                    Rounds: isQuick ? 1 : StoreFleet.Machines,
                    Flags: [$"--election-timeout={parsed.GetValue(election) ?? 1000}"]);
                await new StoresComparison(options, report, cancellationToken).Run(parts);
                if (parts.Contains(StoresPart.Scale))
                {
                    await new ScaleOut(options, (parsed.GetValue(cap) ?? 20) / 100.0, report, cancellationToken).Run();
                }

                if (parts.Contains(StoresPart.Zones))
                {
                    await new ZoneOutages(options, report, cancellationToken).Run();
                }

                if (parts.Contains(StoresPart.Neighbor))
                {
                    await new NoisyNeighbor(options, report, cancellationToken).Run();
                }

                if (parts.Contains(StoresPart.Gate))
                {
                    var gate = new StoresGate(options with { Stores = parsed.GetValue(stores) ?? 100 }, report, cancellationToken);
                    await gate.Run(parsed.GetValue(gateDuration) ?? DefaultGateDuration);
                }
            });
    }

    private static Option<int?> Number(string name, string description, int least, int most)
    {
        var option = new Option<int?>(name) { Description = description, HelpName = "N" };
        option.Validators.Add(result =>
        {
            if (result.Tokens is [var token] && (!int.TryParse(token.Value, out var number) || number < least || number > most))
            {
                result.AddError($"{name} must be a whole number from {least} to {most}");
            }
        });
        return option;
    }
}
