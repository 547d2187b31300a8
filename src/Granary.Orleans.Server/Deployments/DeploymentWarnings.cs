using Granary.Hosting.Engines;

namespace Granary.Orleans.Server.Deployments;

/// <summary>Warns of settings that are valid, but probably give the application another store than its owner expects.</summary>
internal static partial class DeploymentWarnings
{
    /// <summary>Logs the warnings that may explain a start that waits or fails.</summary>
    public static void BeforeStart(Deployment deployment, ILogger logger)
    {
        if (deployment.IgnoredSettings is [_, ..] ignored)
        {
            var reason = deployment.Server is null ? "it connects to another store" : "its store reads only the section Granary";
            LogIgnored(logger, ignored, reason);
        }

        if (deployment is { IsTest: true, IsTool: false, Server.HasDataDirectory: false })
        {
            LogTest(logger);
        }

        if (deployment.IsRehearsal)
        {
            LogRehearsal(logger);
        }
    }

    /// <summary>Warns of a single instance outside development, because each copy of it has a store of its own.</summary>
    public static void AfterStart(Deployment deployment, IHostEnvironment environment, ILogger logger)
    {
        if (deployment is not { HasEngineSetting: false, Server: { HasDataDirectory: true } server }
            || environment.IsDevelopment() || EngineModules.ByDirectory(server).IsCluster)
        {
            return;
        }

        if (deployment.IsUnconfigured)
        {
            LogUnconfigured(logger, server.EffectiveDataDirectory);
        }
        else
        {
            LogAlone(logger);
        }
    }

    [LoggerMessage(
        21,
        LogLevel.Warning,
        "Granary has no configuration, so this instance is a cluster of its own. " +
        "In a deployment, set Granary:DataDir and the members, or ConnectionStrings:granary. Its data is in {Directory}.")]
    private static partial void LogUnconfigured(ILogger logger, string directory);

    [LoggerMessage(22, LogLevel.Warning, "This instance ignores {Settings}, because {Reason}.")]
    private static partial void LogIgnored(ILogger logger, string[] settings, string reason);

    [LoggerMessage(
        23,
        LogLevel.Warning,
        "This instance is a cluster of its own, so a second copy would have other grains. For several, set Granary:InitialCluster " +
        "or ConnectionStrings:granary. If one is intended, set Granary:Engine to embedded.")]
    private static partial void LogAlone(ILogger logger);

    [LoggerMessage(
        25,
        LogLevel.Warning,
        "This application runs in a test host, so its store is in memory, and its configured directory, cluster and backup are not used.")]
    private static partial void LogTest(ILogger logger);

    [LoggerMessage(
        26,
        LogLevel.Warning,
        "This instance rehearses a restore: it runs no reminder, and delivers no stream item and no change of a key. " +
        "If it replaces production, set Granary:BackupUrl and remove Granary:Rehearsal, or set Granary:Rehearsal to false.")]
    private static partial void LogRehearsal(ILogger logger);
}
