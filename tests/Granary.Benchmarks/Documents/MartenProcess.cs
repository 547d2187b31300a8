using System.Diagnostics;
using System.Reflection;
using System.Text.Json;
using Granary.Benchmarks.Comparisons;
using Granary.TestSupport;

namespace Granary.Benchmarks.Documents;

/// <summary>A silo with Marten and Wolverine. It has its own process, because Wolverine needs an older Npgsql than the server.</summary>
internal sealed class MartenProcess : IAsyncDisposable
{
    private static readonly string Program = typeof(MartenProcess).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
        .Single(static attribute => attribute.Key == "MartenProgram").Value!;

    private readonly Process _process;

    public MartenProcess(string connection, CompareOptions options, int customers = CustomerLoad.Customers)
    {
        string[] arguments = [connection, $"{LoopbackPorts.Take()}", JsonSerializer.Serialize(options), $"{customers}"];
        _process = Process.Start(new ProcessStartInfo(Program, arguments) { RedirectStandardInput = true, RedirectStandardOutput = true })!;
    }

    /// <summary>Runs one round of a workload, and returns its operations per second. The first call also waits for the fill.</summary>
    public async Task<double> Measure(string workload, CancellationToken cancellationToken)
    {
        await _process.StandardInput.WriteLineAsync(workload.AsMemory(), cancellationToken);
        var rate = await _process.StandardOutput.ReadLineAsync(cancellationToken)
            ?? throw new InvalidOperationException($"Marten's process has exited during \"{workload}\". Its error is above.");
        return double.Parse(rate, provider: null);
    }

    public async ValueTask DisposeAsync()
    {
        _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
    }
}
