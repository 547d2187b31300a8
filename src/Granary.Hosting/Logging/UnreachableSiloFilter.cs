using Granary.Mvcc.Errors;
using Granary.Platform;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Runtime;
using Orleans.Runtime.Messaging;

namespace Granary.Hosting.Logging;

/// <summary>Replaces the messages about grain calls to an unreachable silo with one warning a minute.</summary>
/// <remarks>
/// Until a killed silo is declared dead, Orleans logs two errors for each call that needs its part of the grain directory. The same
/// events also report real faults, and a filter rule cannot see the exception, so this class wraps the loggers instead.
/// It drops the same messages for a grain whose term has just ended, because the caller retries with the next leader.
/// </remarks>
internal sealed partial class UnreachableSiloFilter(LoggerFactory loggers) : ILoggerFactory
{
    private readonly MessageThrottle _throttle = new(TimeProvider.System, TimeSpan.FromMinutes(1));

    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<LoggerFactory>();
        services.Replace(ServiceDescriptor.Singleton<ILoggerFactory>(
            static provider => new UnreachableSiloFilter(provider.GetRequiredService<LoggerFactory>())));
    }

    public ILogger CreateLogger(string categoryName)
    {
        var logger = loggers.CreateLogger(categoryName);
        return categoryName is "Polly" or "Orleans.Messaging" ? new FilteredLogger(logger, this) : logger;
    }

    public void AddProvider(ILoggerProvider provider) => loggers.AddProvider(provider);

    public void Dispose()
    {
        // The container owns the wrapped factory.
    }

    // A rejection has its cause only as text.
    private static bool IsUnreachable(Exception exception) =>
        exception is SiloUnavailableException or ConnectionFailedException
        || (exception is OrleansMessageRejectionException
            && exception.Message.Contains(nameof(ConnectionFailedException), StringComparison.Ordinal));

    private void Report(Exception exception)
    {
        if (_throttle.TryPass())
        {
            var firstLine = exception.Message.Split('\n', 2, StringSplitOptions.TrimEntries)[0];
            LogUnreachable(loggers.CreateLogger<UnreachableSiloFilter>(), firstLine);
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "Grain calls that need an unreachable member fail until it returns or is declared dead: {Reason}")]
    private static partial void LogUnreachable(ILogger logger, string reason);

    private sealed class FilteredLogger(ILogger logger, UnreachableSiloFilter filter) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => logger.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => logger.IsEnabled(logLevel);

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (exception is not null && IsUnreachable(exception))
            {
                filter.Report(exception);
            }
            else if ((exception as EtcdException)?.Error != EtcdError.LeaderChanged)
            {
                logger.Log(logLevel, eventId, state, exception, formatter);
            }
        }
    }
}
