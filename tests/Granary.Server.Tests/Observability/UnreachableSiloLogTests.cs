using System.Net;
using Granary.Hosting.Logging;
using Granary.Settings;
using Granary.TestSupport;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Server.Tests.Observability;

public sealed class UnreachableSiloLogTests
{
    [Theory]
    [InlineData(LogLevel.Information, 1, 0)]
    [InlineData(LogLevel.Debug, 0, 4)]
    public async Task Errors_about_an_unreachable_silo_become_one_warning_and_others_stay(LogLevel level, int warnings, int errors)
    {
        using var log = new RecordedLog();
        using var loggers = LoggerFactory.Create(logging =>
        {
            LogOutput.Configure(logging, level, LogFormat.Json);
            logging.ClearProviders().AddProvider(log);
        });
        var closed = new IPEndPoint(IPAddress.Loopback, LoopbackPorts.Take());
        var refused = await Assert.ThrowsAnyAsync<OrleansException>(() => OrleansClientHost.Connect([closed], "granary"));
        foreach (var category in (string[])["Polly", "Orleans.Messaging"])
        {
            Log(category, "unreachable silo", refused);
            Log(category, "unreachable silo", new SiloUnavailableException());
            Log(category, "another error", new OrleansException("No silo is compatible with the grain."));
        }

        Log("Application", "another error", refused);
        Assert.Equal((warnings, errors, 3), (log.CountOf("Grain calls"), log.CountOf("unreachable silo"), log.CountOf("another error")));

        void Log(string category, string message, Exception exception) =>
            loggers.CreateLogger(category).Log(LogLevel.Error, default, message, exception, static (text, _) => text);
    }
}
