using Granary.Hosting.Internals;
using Granary.Settings;
using Microsoft.Extensions.Logging.Console;

namespace Granary.Hosting.Logging;

/// <summary>Configures log filtering and formatting. All output goes to standard error, or to an application's log.</summary>
internal static class LogOutput
{
    public static void Configure(ILoggingBuilder logging, LogLevel level, LogFormat format, ILoggerFactory? output = null)
    {
        logging.SetMinimumLevel(level);
        logging.AddFilter("Orleans", level == LogLevel.Debug ? LogLevel.Information : LogLevel.Error);
        logging.AddFilter("Microsoft", level == LogLevel.Debug ? LogLevel.Information : LogLevel.Error);

        // They repeat an error every few seconds while a member is down, which the engine has reported.
        foreach (var category in (string[])[OrleansInternals.CancellationCategory, OrleansInternals.ClientDirectoryCategory])
        {
            logging.AddFilter(category, level == LogLevel.Debug ? LogLevel.Information : LogLevel.None);
        }

        // The gRPC library logs each client that cancels a stream, with a stack trace.
        logging.AddFilter("Grpc", LogLevel.Critical);

        // Their warnings do not apply here: server GC is off by choice, the watchdog's first check measures the machine's uptime, and HTTP/2 is served without TLS.
        string?[] inapplicable = [typeof(Silo).FullName, OrleansInternals.WatchdogCategory, "Microsoft.AspNetCore.Server.Kestrel"];
        foreach (var category in inapplicable)
        {
            logging.AddFilter(category, LogLevel.Error);
        }

        logging.AddFilter("Microsoft.AspNetCore.Server.Kestrel.", level == LogLevel.Debug ? LogLevel.Information : LogLevel.Error);
        logging.AddFilter("Polly", LogLevel.Error);
        if (level != LogLevel.Debug)
        {
            UnreachableSiloFilter.AddTo(logging.Services);
        }

        // A start-up failure is reported once, by the code that exits the process.
        logging.AddFilter("Microsoft.Extensions.Hosting", level == LogLevel.Debug ? LogLevel.Information : LogLevel.None);

        // If this category logs at any level, ASP.NET Core creates an activity for each request.
        logging.AddFilter("Microsoft.AspNetCore.Hosting.Diagnostics", LogLevel.None);
        logging.AddFilter("Microsoft.Extensions.Diagnostics.HealthChecks", LogLevel.None);
        if (output is not null)
        {
            logging.AddProvider(new ForwardedLog(output));

            // At the default level, the application's own rules decide.
            logging.AddFilter<ForwardedLog>("Granary", level == LogLevel.Information ? LogLevel.Trace : level);
        }
        else if (format == LogFormat.Json)
        {
            logging.AddJsonConsole(json => (json.UseUtcTimestamp, json.TimestampFormat) = (true, "yyyy-MM-ddTHH:mm:ss.fffZ"));
        }
        else
        {
            logging.AddSimpleConsole(text =>
                (text.SingleLine, text.UseUtcTimestamp, text.TimestampFormat, text.ColorBehavior) =
                (true, true, "yyyy-MM-ddTHH:mm:ss.fffZ ", LoggerColorBehavior.Default));
        }

        logging.Services.Configure<ConsoleLoggerOptions>(console => console.LogToStandardErrorThreshold = LogLevel.Trace);
    }
}
