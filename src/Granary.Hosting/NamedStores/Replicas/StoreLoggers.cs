namespace Granary.Hosting.NamedStores.Replicas;

/// <summary>The loggers of a named store, which start each message with its name.</summary>
internal sealed class StoreLoggers(ILoggerFactory loggers, string name) : ILoggerFactory
{
    public bool IsMuted { get; set; }

    public ILogger CreateLogger(string categoryName) => new StoreLogger(this, loggers.CreateLogger(categoryName), $"store {name}: ");

    public void AddProvider(ILoggerProvider provider) => loggers.AddProvider(provider);

    public void Dispose()
    {
        // The server owns the wrapped factory.
    }

    private sealed class StoreLogger(StoreLoggers owner, ILogger logger, string prefix) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => logger.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => !owner.IsMuted && logger.IsEnabled(logLevel);

        // The state is boxed, so that the native compiler does not repeat the wrapping for every message of every library.
        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (IsEnabled(logLevel))
            {
                Write(logLevel, eventId, state, exception, prefix + formatter(state, exception));
            }
        }

        private void Write(LogLevel level, EventId id, object? state, Exception? exception, string message) =>
            logger.Log(level, id, state, exception, (_, _) => message);
    }
}
