using System.CommandLine;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Streams;

/// <summary>The <c>streams</c> command. Its servers host grains of this program.</summary>
internal static class StreamsCommand
{
    public static Command Create()
    {
        var quick = new Option<bool>("--quick") { Description = "Run one short round without a warm-up." };
        var failover = new Option<bool>("--failover") { Description = "Measure instead how long deliveries pause when a member fails." };
        var engine = new Option<ClusterEngine>("--engine")
        {
            Description = "The engine for --failover.",
            DefaultValueFactory = _ => ClusterEngine.Raft,
        };
        var command = new Command("streams", "Measure the latency, the fan-out and the idle cost of Orleans streams.")
        {
            quick, failover, engine,
        };
        command.SetAction(async (parsed, cancellationToken) =>
        {
            if (parsed.GetValue(failover))
            {
                await DeliveryPauses.Run(parsed.GetValue(engine), rounds: parsed.GetValue(quick) ? 1 : 3, cancellationToken);
                return;
            }

            var report = new Report(await Conditions.Now("on the runtime", cancellationToken), Console.Out);
            await new StreamsBenchmark(parsed.GetValue(quick), report).Run(cancellationToken);
            report.WriteTargets();
        });
        return command;
    }
}
