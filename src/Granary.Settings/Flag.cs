namespace Granary.Settings;

/// <summary>A command-line flag, which is also a key of the configuration file and an environment variable.</summary>
/// <param name="Name">The name without leading dashes.</param>
/// <param name="ValueName">The placeholder for the value in the help, such as FILE; empty for a boolean flag.</param>
/// <param name="Help">The description, with the default.</param>
/// <param name="Apply">Applies a value, or throws a <see cref="FormatException"/> that explains what is wrong with it.</param>
/// <param name="IsOwn">Whether the flag is Granary's own, and unknown to etcd.</param>
/// <param name="IsValueOptional">Whether the flag may stand alone although it is not boolean.</param>
/// <param name="IsRepeatable">Whether each occurrence adds a list of KEY=VALUE, which a file may write as a section.</param>
internal sealed record Flag(
    string Name,
    string ValueName,
    string Help,
    Func<ServerOptions, string, ServerOptions> Apply,
    bool IsOwn = false,
    bool IsValueOptional = false,
    bool IsRepeatable = false)
{
    /// <summary>Joins the occurrences of a repeatable flag into one value.</summary>
    public const char Separator = ';';

    /// <summary>Whether the flag may stand alone, which means true.</summary>
    public bool IsSwitch => ValueName.Length == 0 || IsValueOptional;

    public bool IsDuration => ValueName == "DURATION";

    /// <summary>Whether the help leaves the flag out. Each experimental flag has a stable equivalent.</summary>
    public bool IsHidden => Name.StartsWith("experimental-", StringComparison.Ordinal);

    /// <summary>ETCD_DATA_DIR for etcd's data-dir, GRANARY_ENGINE for Granary's engine.</summary>
    public string EnvironmentVariable => VariableOf(IsOwn ? "GRANARY_" : "ETCD_", Name);

    public static string VariableOf(string prefix, string name) => prefix + name.ToUpperInvariant().Replace('-', '_');
}
