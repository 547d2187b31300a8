using System.CommandLine;
using Granary.Settings;

namespace Granary.Server.Commands;

/// <summary>Creates options that take the same numbers and sizes as the server's flags. An invalid value is a usage error.</summary>
internal static class NumberOptions
{
    public static Option<long?> Count(string name, string description, long minimum = 0, long maximum = long.MaxValue) =>
        Create(name, "N", description, text => FlagValues.Count(text, minimum, maximum));

    public static Option<long?> Size(string name, string description, long minimum = 1) =>
        Create(name, "SIZE", description, text => FlagValues.Bytes(text, minimum));

    public static Option<TimeSpan?> Duration(string name, string description) => Create(name, "DURATION", description, FlagValues.Duration);

    private static Option<T?> Create<T>(string name, string helpName, string description, Func<string, T> parse)
        where T : struct => new(name)
        {
            Description = description,
            HelpName = helpName,
            CustomParser = result =>
            {
                try
                {
                    return parse(result.Tokens[0].Value);
                }
                catch (FormatException exception)
                {
                    result.AddError($"{name}: {exception.Message}");
                    return null;
                }
            },
        };
}
