using Granary.Api;
using Granary.Hosting.Data;
using Granary.Hosting.Engines;
using Granary.Hosting.Erasure;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Logging;
using Granary.Hosting.Membership;
using Granary.Hosting.Startup;
using Granary.Log.Segments;
using Granary.Replication.Engines;
using Granary.Replication.Raft;
using Granary.Replication.Raft.Network;
using Granary.Settings;
using Microsoft.Extensions.Hosting.Systemd;

namespace Granary.Hosting.Witnesses;

/// <summary>A member that votes and keeps the log. It has no replica, no silo and no client ports.</summary>
internal static partial class Witness
{
    /// <summary>Runs until the token is canceled.</summary>
    /// <exception cref="SettingsException">The witness cannot start.</exception>
    /// <exception cref="ServerFailedException">It was removed, or can no longer write.</exception>
    public static async Task Run(ServerOptions options, CancellationToken cancellationToken)
    {
        using var diagnostics = new Diagnostics(options);
        diagnostics.LogAdvisories(options.Advisories);
        var directory = DataDirectory.Open(options);
        if (directory.Raft.Exists ? !directory.Raft.IsOfWitness : Directory.Exists(directory.Store) || directory.HasLog)
        {
            throw new SettingsException($"{directory.Path} belongs to a server with a store, which a witness does not have: remove --witness, or choose an empty data directory");
        }

        using var held = DirectoryLock.Take(directory.Path);
        try
        {
            await Vote(options, directory, diagnostics, cancellationToken);
        }
        catch (EngineFailedException failed)
        {
            throw new SettingsException(StartFailures.Describe(failed, options)!);
        }
    }

    private static async Task Vote(
        ServerOptions options, DataDirectory directory, Diagnostics diagnostics, CancellationToken cancellationToken)
    {
        var loggers = diagnostics.Loggers;
        var settings = RaftEngineSettings.Of(options, directory.Raft, SiloTls.Load(options.ListenPeerUrls[0], options, loggers)) with
        {
            Disk = new DiskSpace(directory.Path, TimeProvider.System, loggers.CreateLogger<DiskSpace>()),
        };
        using var port = new PeerPort(RaftEngineSettings.EndPointsOf(options));
        using var engine = await RaftEngine.Start(settings, port, store: null, loggers, cancellationToken);
        await using var monitoring = await WitnessMonitoring.Start(options, engine, diagnostics.Meters, loggers, cancellationToken);
        engine.WaitUntilJoined(cancellationToken);
        LogReady(diagnostics.Logger, ProductVersion.Granary, engine.MemberId, engine.Location);
        new SystemdNotifier().Notify(ServiceState.Ready);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var erasing = WitnessErasure.Run(engine.LogErasure, options.AutoDefragInterval, options.Time, diagnostics.Logger, ended.Token);
        await ((Task)engine.Failed).WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await ended.CancelAsync();
        await erasing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (engine.Failed.IsCompleted)
        {
            throw new ServerFailedException($"exiting: {await engine.Failed}");
        }
    }

    [LoggerMessage(10, LogLevel.Information, "granary {Version}: ready to vote as witness {Member:x} of {Cluster}")]
    private static partial void LogReady(ILogger logger, string version, ulong member, string cluster);
}
