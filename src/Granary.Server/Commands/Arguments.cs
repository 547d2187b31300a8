using System.CommandLine;

namespace Granary.Server.Commands;

/// <summary>Prepares a command line for the parser, so that every value stays literal.</summary>
/// <remarks>
/// A key, a password or a path may start with any character. So <c>@FILE</c> is a file of arguments, <c>/h</c> asks for help, and
/// <c>-name</c> stands for <c>--name</c>, only where they are not a value.
/// </remarks>
internal static class Arguments
{
    public const string SlashHelp = "/h";

    public static List<string> Normalize(Command command, IEnumerable<string> args)
    {
        var rest = new Queue<string>(args);
        var result = new List<string>();
        var positionals = 0;
        while (rest.TryDequeue(out var arg))
        {
            if (arg == "--")
            {
                return [.. result, arg, .. rest];
            }

            if (OptionOf(command, DoubleDash(arg).Split('=', ':')[0]) is { } option)
            {
                result.AddRange(WithValue(option, DoubleDash(arg), rest));
            }
            else if (command.Subcommands.FirstOrDefault(subcommand => subcommand.Name == arg) is { } selected)
            {
                command = selected;
                result.Add(arg);
            }
            else if (positionals < command.Arguments.Count)
            {
                positionals++;
                result.Add(arg);
            }
            else if (arg is ['@', _, ..] && File.Exists(arg[1..])
                && new ParserConfiguration().ResponseFileTokenReplacer!(arg[1..], out var content, out _))
            {
                rest = new Queue<string>([.. content ?? [], .. rest]);
            }
            else
            {
                result.Add(arg == SlashHelp ? "--help" : DoubleDash(arg));
            }
        }

        return result;
    }

    /// <summary>Gives a long flag its second dash, because etcd also accepts one.</summary>
    public static string DoubleDash(string arg) =>
        arg.Length > 2 && arg[0] == '-' && arg[1] != '-' && char.IsAsciiLetter(arg[1]) ? "-" + arg : arg;

    private static Option? OptionOf(Command command, string name) =>
        command.Options.FirstOrDefault(option => option.Name == name || option.Aliases.Contains(name))
        ?? command.Parents.OfType<Command>().Select(parent => OptionOf(parent, name))
            .FirstOrDefault(static option => option is { Recursive: true });

    private static string[] WithValue(Option option, string flag, Queue<string> rest)
    {
        var needsValue = option.Arity.MinimumNumberOfValues > 0;
        if (flag.AsSpan().IndexOfAny('=', ':') is >= 0 and var separator)
        {
            // The parser drops an empty value after the separator, and would take the next argument instead.
            return needsValue && flag[separator..] == "=" ? [flag[..separator], ""] : [flag];
        }

        if (!rest.TryPeek(out var value) || !(needsValue || bool.TryParse(value, out _)))
        {
            return [flag];
        }

        // The parser does not interpret a joined value. One with two dashes is more likely the next flag, after a forgotten value.
        rest.Dequeue();
        return value is "" or ['-', '-', ..] ? [flag, value] : [$"{flag}={value}"];
    }
}
