using System.CommandLine;
using System.Diagnostics;
using Granary.Benchmarks.Comparisons;
using Granary.Testing;

namespace Granary.Benchmarks;

/// <summary>The <c>test-server</c> command: the time from the start of a <see cref="GranaryTestServer"/> to the response to its first put.</summary>
internal static class TestServerCommand
{
    private const int LaterServers = 20;

    public static Command Create()
    {
        var command = new Command("test-server", "Measure how fast Granary.Testing starts servers in one process.");
        command.SetAction(async (_, cancellationToken) =>
        {
            List<double> seconds = [];
            while (seconds.Count <= LaterServers)
            {
                var start = Stopwatch.GetTimestamp();
                await using var server = await GranaryTestServer.StartAsync(cancellationToken: cancellationToken);
                await server.Client.PutAsync("key", "value", cancellationToken: cancellationToken);
                seconds.Add(Stopwatch.GetElapsedTime(start).TotalSeconds);
            }

            var later = seconds[1..];
            Console.WriteLine($"first server: {seconds[0]:0.000} s");
            Console.WriteLine($"next {LaterServers} servers: median {Median.Of(later, static one => one):0.000} s, slowest {later.Max():0.000} s");
        });
        return command;
    }
}
