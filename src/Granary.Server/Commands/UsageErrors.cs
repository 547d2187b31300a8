using System.CommandLine;
using Granary.Settings;

namespace Granary.Server.Commands;

/// <summary>Explains a command line that cannot be run, and suggests the command that the user probably meant.</summary>
internal static class UsageErrors
{
    public const int ExitCode = 2;

    private static readonly string[] EtcdctlCommands =
    [
        "get", "put", "del", "txn", "watch", "lease", "lock", "elect", "compaction", "defrag", "alarm", "endpoint", "member", "move-leader", "make-mirror",
        "downgrade", "auth", "user", "role",
    ];

    // Flags with a value that may precede a command of etcdctl.
    private static readonly string[] EtcdctlFlags = ["endpoints", "user", "password", "cacert", "cert", "key", "write-out", "w", "dial-timeout", "command-timeout"];

    /// <summary>A usage error that a command detects after parsing.</summary>
    public static SettingsException Exception(string message) => new(message, ExitCode);

    /// <summary>Returns the error message, or null if the command line can be run.</summary>
    public static string? Of(ParseResult parsed, string[] args)
    {
        var command = parsed.CommandResult.Command;
        var unmatched = parsed.UnmatchedTokens;

        // --help clears the parser's errors, but the help for a command that does not exist would mislead.
        var hasUnknownCommand = parsed.Action is HelpScreens && command.Subcommands.Count > 0 && unmatched is [[not '-', ..], ..];
        if (parsed.Errors.Count == 0 && !hasUnknownCommand)
        {
            return null;
        }

        // If the shell has split an unquoted connection string, the rejected argument may be any part of a password.
        var postgres = Array.FindIndex(
            args, static arg => (arg.StartsWith('-') && FlagName(arg) == "postgres") || PasswordText.MayBeIn(arg));
        var rejected = unmatched is [var first, ..]
            ? Array.FindLastIndex(args, arg => Arguments.DoubleDash(arg).Contains(first, StringComparison.Ordinal))
            : -1;
        var message = unmatched is [var token, ..] ? Unknown(command, token) : parsed.Errors[0].Message;
        if (postgres >= 0 && (rejected >= postgres || PasswordText.MayBeIn(message)))
        {
            return $"argument {Math.Max(rejected, postgres) + 1} is not a known flag. It is not shown, because it may be part of a connection string, which needs quotes if it has spaces";
        }

        return EtcdctlCommand(args) is { } name
            ? $"\"{name}\" is a command of etcdctl, which works with Granary. Run: etcdctl {(HasCredentials(args) ? $"{name} ..." : string.Join(' ', args.Select(Quoted)))}"
            : message;
    }

    private static string Unknown(Command command, string token)
    {
        if (token.StartsWith('-'))
        {
            var flags = command.Options.SelectMany(static option => option.Aliases.Prepend(option.Name)).Append("--help");
            return $"unknown flag --{FlagName(token)}{Suggestion(FlagName(token), flags)}";
        }

        return command.Subcommands.Count > 0
            ? $"unknown command \"{token}\"{Suggestion(token, command.Subcommands.Select(static subcommand => subcommand.Name))}"
            : $"unexpected argument \"{token}\"";
    }

    private static string Suggestion(string typed, IEnumerable<string> known) => Spelling.Closest(typed, known) is { } name ? $"; did you mean {name}?" : "";

    private static string? EtcdctlCommand(string[] args) => args switch
    {
        [var name, ..] when EtcdctlCommands.Contains(name) => name,
        ["snapshot", "save", ..] => "snapshot save",
        [['-', ..] flag, .. var rest] when EtcdctlFlags.Contains(FlagName(flag)) => EtcdctlCommand(flag.Contains('=', StringComparison.Ordinal) || rest is [] ? rest : rest[1..]),
        _ => null,
    };

    private static bool HasCredentials(string[] args) =>
        args.Any(static arg => FlagName(arg) == "user" || FlagName(arg).Contains("password", StringComparison.Ordinal)
            || PasswordText.MayBeIn(arg));

    private static string FlagName(string arg) => arg.TrimStart('-').Split('=')[0];

    // For a POSIX shell, so that the suggestion can be pasted.
    private static string Quoted(string arg) => arg.Length > 0 && arg.All(static letter => char.IsAsciiLetterOrDigit(letter) || "-_./:=,@+".Contains(letter))
        ? arg
        : $"'{arg.Replace("'", @"'\''", StringComparison.Ordinal)}'";
}
