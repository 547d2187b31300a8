using System.CommandLine;
using BenchmarkDotNet.Configs;
using BenchmarkDotNet.Jobs;
using BenchmarkDotNet.Running;
using BenchmarkDotNet.Toolchains.InProcess.Emit;
using Granary.Benchmarks.Micro;

namespace Granary.Benchmarks;

/// <summary>The <c>micro</c> command: single steps of the server, without log and network.</summary>
internal static class MicroCommand
{
    public static Command Create()
    {
        var filter = new Option<string>("--filter") { Description = "Run the benchmarks whose name matches this pattern.", DefaultValueFactory = _ => "*" };
        var command = new Command("micro", "Run microbenchmarks of request evaluation and the replica.") { filter };
        command.SetAction(parsed =>
        {
            // Runs in-process: a separate build would need the sources and take minutes.
            var artifacts = Path.Combine(Path.GetTempPath(), "granary-micro-results");
            var config = DefaultConfig.Instance
                .AddJob(Job.ShortRun.WithToolchain(InProcessEmitToolchain.Instance))
                .WithArtifactsPath(artifacts);
            BenchmarkSwitcher.FromTypes([typeof(WriteBenchmarks), typeof(ReadBenchmarks)])
                .Run(["--filter", parsed.GetValue(filter)!], config);
        });
        return command;
    }
}
