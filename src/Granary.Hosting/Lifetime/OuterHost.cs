namespace Granary.Hosting.Lifetime;

/// <summary>An application that runs the server beside a silo of its own. To its cluster, that server is a plain member.</summary>
/// <param name="Loggers">Receives the server's log; null for standard error.</param>
/// <param name="WithSettingNames">Replaces the flags in a message with the application's settings.</param>
/// <param name="CheckNewStore">Returns why the server must not create an empty store, or null.</param>
internal sealed record OuterHost(
    ILoggerFactory? Loggers, Func<string, string> WithSettingNames, Func<CancellationToken, Task<string?>> CheckNewStore);
