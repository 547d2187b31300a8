using System.Diagnostics.Metrics;
using Granary.Settings;

namespace Granary.Hosting.Logging;

/// <summary>The loggers and meters of one server. The storage needs them before the host is built and after it is disposed, so the host cannot own them.</summary>
internal sealed partial class Diagnostics : IDisposable
{
    private readonly ServiceProvider? _services;

    /// <param name="meters">Replaces the server's own meter factory.</param>
    /// <param name="output">Receives the log instead of standard error.</param>
    public Diagnostics(ServerOptions options, IMeterFactory? meters = null, ILoggerFactory? output = null)
    {
        _services = new ServiceCollection()
            .AddLogging(logging => LogOutput.Configure(logging, options.LogLevel, options.LogFormat, output))
            .AddMetrics()
            .BuildServiceProvider();
        Loggers = _services.GetRequiredService<ILoggerFactory>();
        Meters = meters ?? _services.GetRequiredService<IMeterFactory>();
    }

    /// <summary>Wraps the factories of a named store, which disposes of them.</summary>
    public Diagnostics(ILoggerFactory loggers, IMeterFactory meters)
    {
        Loggers = loggers;
        Meters = meters;
    }

    public ILoggerFactory Loggers { get; }

    /// <summary>The logger for messages about the server as a whole.</summary>
    public ILogger Logger => Loggers.CreateLogger("Granary");

    public IMeterFactory Meters { get; }

    public void Dispose() => _services?.Dispose();

    /// <summary>Logs the warnings about the settings.</summary>
    public void LogAdvisories(IEnumerable<string> advisories) => LogAdvisories(Logger, advisories);

    public static void LogAdvisories(ILogger logger, IEnumerable<string> advisories)
    {
        foreach (var advisory in advisories)
        {
            LogAdvisory(logger, advisory);
        }
    }

    [LoggerMessage(7, LogLevel.Warning, "{Advisory}")]
    private static partial void LogAdvisory(ILogger logger, string advisory);
}
