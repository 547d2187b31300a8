using Granary.Backup.Format;

namespace Granary.Settings;

/// <summary>Parses and checks the settings of the backup.</summary>
internal static class BackupSettings
{
    private static readonly TimeSpan ShortestPeriod = TimeSpan.FromMilliseconds(100);

    // Elsewhere 0 disables a feature. Here it would delete or upload without pause, so it is refused.
    public static TimeSpan Period(string text, Func<string, TimeSpan> parse) =>
        parse(text) is var period && period >= ShortestPeriod ? period : throw new FormatException($"{text} is too short: the minimum is {ShortestPeriod.TotalMilliseconds}ms");

    /// <exception cref="FormatException">The file cannot be read, or holds no key.</exception>
    public static BackupKey ReadKey(string path)
    {
        try
        {
            return BackupKey.Read(path);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new FormatException($"{path} cannot be read: {SystemErrors.OfFile(exception, path)}");
        }
    }

    /// <exception cref="SettingsException">The settings contradict each other.</exception>
    public static void Check(ServerOptions options, List<Setting> settings, Action<string> warn)
    {
        if (options.Backup.Url is not { } url)
        {
            var ofBackup = settings.Where(static setting => setting.Flag.Name.StartsWith("backup-", StringComparison.Ordinal));
            if (ofBackup.FirstOrDefault(setting => setting.Flag.Name != "backup-key-file" || options.Restore.Url is null) is { } unused)
            {
                warn($"{unused.Source} has no effect, and there is no backup, because --backup-url is not set");
            }
        }
        else if (options.Engine == Engine.Memory)
        {
            throw new SettingsException("--backup-url needs an engine that stores data, which --engine=memory does not");
        }
        else if (url.Directory is { } directory && IsWithin(directory, options.EffectiveDataDirectory))
        {
            throw new SettingsException($"--backup-url: {directory} is in the data directory, and would be lost with it: choose a directory on another disk");
        }
        else if (url.IsRelative)
        {
            warn($"--backup-url is a relative path, so the backup goes to the local directory {url}. A bucket is s3://BUCKET/PREFIX");
        }
    }

    private static bool IsWithin(string path, string directory) =>
        (path + '/').StartsWith(Path.TrimEndingDirectorySeparator(Path.GetFullPath(directory)) + '/', StringComparison.Ordinal);
}
