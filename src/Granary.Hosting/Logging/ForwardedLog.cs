namespace Granary.Hosting.Logging;

/// <summary>Passes the server's log to an application. Its libraries get a prefix, because the application uses the same ones.</summary>
internal sealed class ForwardedLog(ILoggerFactory application) : ILoggerProvider
{
    public ILogger CreateLogger(string categoryName) => application.CreateLogger(
        categoryName.StartsWith("Granary", StringComparison.Ordinal) ? categoryName : $"Granary.Host.{categoryName}");

    public void Dispose()
    {
        // The application owns its factory.
    }
}
