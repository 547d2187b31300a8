using System.Globalization;
using Granary.Backup.Restoring;
using Granary.Backup.Targets;

namespace Granary.Settings;

/// <summary>The flags with which a server without data restores its backup before it starts.</summary>
internal sealed record RestoreSettings
{
    /// <summary>The point; null if a server without data starts empty.</summary>
    public RestoreTarget? Target { get; init; }

    /// <summary>The location; null for that of the server's own backup.</summary>
    public BackupUrl? Url { get; init; }

    /// <summary>The start of a backup history's ID; empty for the only history.</summary>
    public string History { get; init; } = "";

    /// <summary>A duration before now is no point, because it would change with every attempt.</summary>
    /// <exception cref="FormatException">The text is not a point.</exception>
    public static RestoreTarget ParseTarget(string text)
    {
        if (text.Equals("latest", StringComparison.OrdinalIgnoreCase))
        {
            return new RestoreTarget();
        }

        if (long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var revision) && revision > 0)
        {
            return new RestoreTarget(revision);
        }

        return Timestamps.Parse(text) is { } time
            ? new RestoreTarget(Time: time)
            : throw new FormatException($"\"{text}\" is neither latest, a revision, nor a time with a zone, such as 2030-01-31T12:00:00Z");
    }

    /// <exception cref="SettingsException">The server would start empty, although a restore was intended.</exception>
    public static void Check(ServerOptions options)
    {
        var restore = options.Restore;
        if (restore.Target is null)
        {
            if (restore.Url is not null || restore.History.Length > 0)
            {
                throw new SettingsException("--restore-url and --restore-history need --restore-to: set it, or remove them");
            }
        }
        else if ((restore.Url ?? options.Backup.Url) is null)
        {
            throw new SettingsException("--restore-to needs the backup's location: set --backup-url or --restore-url");
        }
        else if (options.Engine is Engine.Memory or Engine.Postgres)
        {
            throw new SettingsException("--restore-to needs the embedded or the Raft engine: use `granary backup restore` instead");
        }
    }
}
