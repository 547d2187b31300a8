using Granary.Api;
using Granary.Hosting.Configuration;
using Granary.Hosting.Data;
using Granary.Hosting.Logging;
using Granary.Hosting.Membership;
using Granary.Log.Segments;
using Granary.Replication.Engines;
using Granary.Replication.Raft;
using Microsoft.Extensions.Hosting.Systemd;

namespace Granary.Hosting;

/// <summary>A member that votes and keeps the log. It has no replica, no silo and no client ports.</summary>
internal static partial class Witness
{
    /// <summary>Runs until the token is canceled.</summary>
    /// <exception cref="SettingsException">The witness cannot start.</exception>
    /// <exception cref="ServerFailedException">It was removed, or can no longer write.</exception>
    public static async Task Run(ServerOptions options, CancellationToken cancellationToken)
    {
        using var diagnostics = new Diagnostics(options);
        var logger = diagnostics.Loggers.CreateLogger("Granary");
        foreach (var advisory in options.Advisories)
        {
            LogAdvisory(logger, advisory);
        }

        var directory = DataDirectory.Open(options.EffectiveDataDirectory);
        if (directory.Raft.Exists ? !directory.Raft.IsOfWitness : Directory.Exists(directory.Store) || directory.HasLog)
        {
            throw new SettingsException($"{directory.Path} belongs to a server with a store, which a witness does not have: remove --witness, or choose an empty data directory");
        }

        using var held = DirectoryLock.Take(directory.Path);
        using var engine = await Join(options, directory, diagnostics.Loggers, cancellationToken);
        LogReady(logger, ProductVersion.Granary, engine.MemberId, engine.Place);
        new SystemdNotifier().Notify(ServiceState.Ready);
        await ((Task)engine.Failed).WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (engine.Failed.IsCompleted)
        {
            throw new ServerFailedException($"exiting: {await engine.Failed}");
        }
    }

    private static async Task<RaftEngine> Join(ServerOptions options, DataDirectory directory, ILoggerFactory loggers, CancellationToken cancellationToken)
    {
        RaftEngine? engine = null;
        try
        {
            engine = await RaftEngine.Start(RaftSettings.ForEngine(options, directory.Raft, PeerTls.Of(options, loggers)), store: null, loggers, cancellationToken);
            engine.WaitUntilJoined(cancellationToken);
            return engine;
        }
        catch (Exception exception)
        {
            engine?.Dispose();
            if (exception is EngineFailedException failed)
            {
                throw new SettingsException(ServerStorage.Describe(failed, options));
            }

            throw;
        }
    }

    [LoggerMessage(7, LogLevel.Warning, "{Advisory}")]
    private static partial void LogAdvisory(ILogger logger, string advisory);

    [LoggerMessage(10, LogLevel.Information, "granary {Version}: ready to vote as witness {Member:x} of {Cluster}")]
    private static partial void LogReady(ILogger logger, string version, ulong member, string cluster);
}
