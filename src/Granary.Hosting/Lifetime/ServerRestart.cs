using Granary.Settings;

namespace Granary.Hosting.Lifetime;

/// <summary>
/// A server's request to be replaced by a new one on the same data directory. A silo can neither change its address nor return from the
/// dead, and on PostgreSQL only a start can replace a replica with a base snapshot.
/// </summary>
internal sealed partial class ServerRestart(ILogger logger)
{
    private readonly TaskCompletionSource<string> _requested = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _repairsLog;

    /// <summary>Completes with the reason.</summary>
    public Task<string> Requested => _requested.Task;

    public bool IsRequested => Requested.IsCompleted;

    /// <summary>Whether the log fails only because the replica is outdated. The next start seeds it again.</summary>
    public bool RepairsLog => _repairsLog;

    /// <summary>The settings for the next server, without the advisories that the process has logged.</summary>
    public static ServerOptions OptionsAfter(ServerOptions options) => options with { Advisories = [] };

    public void Request(string reason)
    {
        if (_requested.TrySetResult($"the server must be restarted: {reason}"))
        {
            LogRequested(logger, reason);
        }
    }

    /// <summary>Requests a restart because the engine no longer has the record that the replica needs next.</summary>
    public void RequestReseed(string reason)
    {
        _repairsLog = true;
        Request(reason);
    }

    [LoggerMessage(9, LogLevel.Warning, "restarting the server, which closes its client connections: {Reason}")]
    private static partial void LogRequested(ILogger logger, string reason);
}
