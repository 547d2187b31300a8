using System.CommandLine;
using Granary.Backup.Histories;
using Granary.Backup.Restoring;
using Granary.Server.Commands;
using Granary.Settings;

namespace Granary.Server.Backups;

/// <summary>The options that select a point of a store's history.</summary>
/// <param name="word">The first word of their names.</param>
/// <param name="purpose">How the help describes the point; null for that of a restore.</param>
internal sealed class PointArguments(string word = "to", string? purpose = null)
{
    /// <summary>How the help describes a time.</summary>
    public const string TimeHelp = "RFC 3339, such as 2030-01-31T12:00:00Z, or a duration before now, such as 15m";

    private readonly Option<long?> _revision = NumberOptions.Count(
        $"--{word}-revision", $"The revision {purpose ?? "to restore. To undo a write, pass its revision minus 1"}.", minimum: 1);

    private readonly Option<string> _time = new($"--{word}-time")
    {
        Description = $"The time {purpose ?? "to restore"}: {TimeHelp}. Changes have times to the millisecond, by the leader's clock.",
        HelpName = "TIME",
    };

    /// <summary>Parses a time. One without an offset is refused, because the wrong time zone would restore the wrong data.</summary>
    /// <exception cref="SettingsException">The text is not a time, or is in the future.</exception>
    public static DateTimeOffset ParseTime(string option, string text)
    {
        var now = TimeProvider.System.GetUtcNow();
        if (Timestamps.Parse(text) is { } time)
        {
            return time <= now ? time : throw new SettingsException($"{option}: {text} is in the future; it is now {RestorePoint.Format(now)}");
        }

        try
        {
            return now - FlagValues.Duration(text.TrimStart('-'));
        }
        catch (FormatException)
        {
            throw UsageErrors.Exception(
                $"{option}: \"{text}\" is not a time with a time zone, which is Z, UTC or an offset such as +01:00. Write {TimeHelp}");
        }
    }

    public void AddTo(Command command)
    {
        command.Options.Add(_revision);
        command.Options.Add(_time);
    }

    /// <summary>Whether the point depends on when the command runs.</summary>
    public bool IsRelative(ParseResult parsed) => parsed.GetValue(_time) is { } time && Timestamps.Parse(time) is null;

    /// <exception cref="SettingsException">The options are invalid.</exception>
    public RestoreTarget Read(ParseResult parsed) => (parsed.GetValue(_revision), parsed.GetValue(_time)) switch
    {
        (not null, not null) => throw UsageErrors.Exception($"pass either {_revision.Name} or {_time.Name}"),
        (var revision, var time) => new RestoreTarget(revision, time is null ? null : ParseTime(_time.Name, time)),
    };
}
