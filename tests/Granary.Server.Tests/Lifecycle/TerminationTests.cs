using Granary.TestSupport;
using Xunit;

namespace Granary.Server.Tests.Lifecycle;

/// <summary>A termination signal can arrive at any time.</summary>
public sealed class TerminationTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Signals.Interrupt)]
    [InlineData(Signals.Terminate)]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_signal_during_startup_causes_a_clean_exit(int signal)
    {
        var directory = Directory.CreateTempSubdirectory("granary-test-");
        try
        {
            var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
            var data = Path.Combine(directory.FullName, "data");
            using var serve = Tool.StartGranary("serve", "--data-dir", data, "--listen-client-urls", address, "--advertise-client-urls", address);
            await Eventually.Holds(
                "it has begun", () => Task.FromResult(serve.HasExited || Directory.Exists(data)), Generous, Cancellation);
            Signals.Send(serve, signal);
            var end = await Tool.End(serve, Cancellation);
            Assert.True(end.ExitCode == 0 && !end.All.Contains("Exception", StringComparison.Ordinal), $"{end}");
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
