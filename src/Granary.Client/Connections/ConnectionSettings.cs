using Microsoft.Extensions.Logging;

namespace Granary.Client.Connections;

/// <summary>A copy of the options that connections need. The application may change its own after it has created the client.</summary>
internal sealed class ConnectionSettings(GranaryClientOptions options, ILogger logger)
{
    public ILogger Logger { get; } = logger;

    public ClientTls Tls { get; } = new(options, logger);

    /// <summary>A client that fails fast has no use for probes.</summary>
    public bool TracksHealth { get; } = !options.FailsFast;

    public TimeSpan ConnectTimeout { get; } = options.ConnectTimeout;

    public TimeSpan KeepAlivePingDelay { get; } = options.KeepAlivePingDelay;

    public TimeSpan KeepAlivePingTimeout { get; } = options.KeepAlivePingTimeout;

    /// <summary>A write may block for as long as the keep-alive settings allow the server to be silent.</summary>
    public TimeSpan WriteTimeout
    {
        get
        {
            var milliseconds = KeepAlivePingDelay.TotalMilliseconds + KeepAlivePingTimeout.TotalMilliseconds;
            var isUnlimited = KeepAlivePingDelay < TimeSpan.Zero || KeepAlivePingTimeout < TimeSpan.Zero || milliseconds > int.MaxValue;
            return isUnlimited ? Timeout.InfiniteTimeSpan : TimeSpan.FromMilliseconds(milliseconds);
        }
    }
}
