using System.CommandLine;
using System.Text.Json;
using Granary.Benchmarks.Applications;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Providers;
using Granary.Benchmarks.Stores;
using Granary.Benchmarks.Streams;
using Granary.Benchmarks.Training;

namespace Granary.Benchmarks;

/// <summary>The <c>granary-bench</c> command.</summary>
internal static class BenchCommand
{
    private const string DefaultEndpoint = "http://127.0.0.1:2379";

    private static readonly TimeSpan DefaultWarmup = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan DefaultDuration = TimeSpan.FromSeconds(10);

    public static RootCommand Create() => new("Load, comparisons and micro benchmarks of Granary.")
    {
        CreateLoad(),
        CreateFill(),
        CompareCommand.CreateCompare(),
        CompareCommand.CreateRelease(),
        CompareCommand.CreateRestart(),
        CompareCommand.CreateScale(),
        CompareCommand.CreateWatch(),
        CompareCommand.CreateCatchUp(),
        CompareCommand.CreateApiServer(),
        CompareCommand.CreateSnapshot(),
        CompareCommand.CreateCompaction(),
        CompareCommand.CreateDefrag(),
        CompareCommand.CreateLease(),
        CompareCommand.CreateKeepAlive(),
        CompareCommand.CreateDeletion(),
        CompareCommand.CreateSecurity(),
        CompareCommand.CreateFailover(),
        CompareCommand.CreateAdversity(),
        CompareCommand.CreateCluster(),
        CompareCommand.CreateDistance(),
        CompareCommand.CreateReplicas(),
        CompareCommand.CreateSoak(),
        CompareCommand.CreateLarge(),
        CompareCommand.CreateFootprint(),
        CompareCommand.CreateTenants(),
        CompareCommand.CreateBackup(),
        CompareCommand.CreateLateness(),
        CompareCommand.CreateBudget(),
        CompareCommand.CreateClient(),
        CompareCommand.CreateInProcess(),
        CompareCommand.CreateRequests(),
        CompareCommand.CreateInterfaces(),
        ProviderCommands.CreateOrleans(),
        ProviderCommands.CreateOrders(),
        ProviderCommands.CreateBulk(),
        ProviderCommands.CreateMarten(),
        ProviderCommands.CreateQueues(),
        ProviderCommands.CreateMessages(),
        ProviderCommands.CreateIndexes(),
        ProviderCommands.CreateMove(),
        ProviderCommands.CreateSerializer(),
        ApplicationCommands.CreateGrains(),
        ApplicationCommands.CreateRecovery(),
        StoresCommand.Create(),
        StreamsCommand.Create(),
        TestServerCommand.Create(),
        MicroCommand.Create(),
        TrainCommand.Create(),
    };

    private static Command CreateLoad()
    {
        var endpoints = new Option<string[]>("--endpoint")
        {
            Description = "The client URLs of a server, or of several that share the load.",
            AllowMultipleArgumentsPerToken = true,
            DefaultValueFactory = _ => [DefaultEndpoint],
        };
        var keySpace = new KeySpaceArguments();
        var workload = new Option<Workload>("--workload") { Description = "The requests that each client sends.", DefaultValueFactory = _ => Workload.Put };
        var clients = new Option<int>("--clients") { Description = "The number of concurrent requests.", DefaultValueFactory = _ => 100 };
        var connections = new Option<int?>("--connections") { Description = "HTTP/2 connections. [default: one per 10 clients]" };
        var warmup = Duration("--warmup", "Time before the measured window.", DefaultWarmup);
        var duration = Duration("--duration", "The measured window.", DefaultDuration);
        var compact = new Option<TimeSpan?>("--compact")
        {
            Description = "Compact at this interval. [default: never]",
            CustomParser = static argument => Durations.Parse(argument),
        };
        var serverPid = new Option<int?>("--server-pid") { Description = "Also count the CPU time of this process." };
        var json = new Option<bool>("--json") { Description = "Print the result as JSON." };
        var command = new Command("load", "Put load on a server, and print its throughput and latencies.")
        {
            endpoints, workload, clients, connections, warmup, duration, compact, serverPid, json,
        };
        keySpace.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var clientCount = parsed.GetValue(clients);
            var result = await LoadRun.Run(
                new LoadOptions
                {
                    Endpoints = [.. parsed.GetValue(endpoints)!.Select(static endpoint => new Uri(endpoint))],
                    Workload = parsed.GetValue(workload),
                    Clients = clientCount,
                    Connections = parsed.GetValue(connections) ?? Math.Max(1, clientCount / 10),
                    Keys = keySpace.Read(parsed),
                    Warmup = parsed.GetValue(warmup) ?? DefaultWarmup,
                    Duration = parsed.GetValue(duration) ?? DefaultDuration,
                    CompactionInterval = parsed.GetValue(compact),
                    ServerProcessId = parsed.GetValue(serverPid),
                },
                cancellationToken);
            Console.WriteLine(parsed.GetValue(json) ? JsonSerializer.Serialize(result) : result.ToString());
            return result.Errors == 0 ? 0 : 1;
        });
        return command;
    }

    private static Command CreateFill()
    {
        var endpoint = Endpoint();
        var keySpace = new KeySpaceArguments();
        var command = new Command("fill", "Put every key of the key space once, in txns of 100.") { endpoint };
        keySpace.AddTo(command);
        command.SetAction((parsed, cancellationToken) =>
            Fill.Run(new Uri(parsed.GetValue(endpoint)!), keySpace.Read(parsed), cancellationToken));
        return command;
    }

    private static Option<string> Endpoint() =>
        new("--endpoint") { Description = "The server's client URL.", DefaultValueFactory = _ => DefaultEndpoint };

    // The description states the default in the syntax that the option accepts. An option's own default would be printed in .NET's format.
    internal static Option<TimeSpan?> Duration(string name, string description, TimeSpan byDefault) => new(name)
    {
        Description = $"{description} [default: {byDefault.TotalSeconds}s]",
        CustomParser = static argument => Durations.Parse(argument),
    };
}
