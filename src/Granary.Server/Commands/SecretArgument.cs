using System.CommandLine;
using Granary.Settings;

namespace Granary.Server.Commands;

/// <summary>The option with which a command gets a cluster's secret.</summary>
/// <param name="server">How the help refers to the server.</param>
/// <param name="prefix">A prefix for the option's name, for a command that connects to two servers.</param>
internal sealed class SecretArgument(string server, string prefix = "")
{
    public const string Variables = $"{FileVariable} or {Variable}";

    private const string Variable = "GRANARY_SECRET";
    private const string FileVariable = "GRANARY_SECRET_FILE";

    public Option<string> Option { get; } = new($"--{prefix}secret-file")
    {
        Description = $"A file with the cluster secret of {server}, instead of certificates.",
        HelpName = "FILE",
    };

    /// <summary>Returns the secret that a server would take from the environment, or null.</summary>
    /// <exception cref="SettingsException">The secret cannot be used.</exception>
    public static ClusterSecret? FromEnvironment() =>
        Load(FileVariable, Environment.GetEnvironmentVariable(FileVariable), ClusterSecret.Read)
        ?? Load(Variable, Environment.GetEnvironmentVariable(Variable), ClusterSecret.Parse);

    /// <summary>Returns null if the option is not given.</summary>
    /// <exception cref="SettingsException">The secret cannot be used.</exception>
    public ClusterSecret? Read(ParseResult parsed) => Load(Option.Name, parsed.GetValue(Option), ClusterSecret.Read);

    /// <exception cref="SettingsException">Neither the option nor the environment has a secret that can be used.</exception>
    public ClusterSecret Require(ParseResult parsed) =>
        Read(parsed) ?? FromEnvironment() ?? throw UsageErrors.Exception($"pass {Option.Name}, or set {Variables}");

    private static ClusterSecret? Load(string source, string? value, Func<string, ClusterSecret> load)
    {
        try
        {
            return string.IsNullOrEmpty(value) ? null : load(value);
        }
        catch (FormatException exception)
        {
            throw new SettingsException($"{source}: {exception.Message}");
        }
    }
}
