using System.Globalization;
using System.Text.RegularExpressions;
using Granary.Hosting;
using Granary.Settings;
using Microsoft.Extensions.Configuration;

namespace Granary.Orleans.Server.Deployments;

/// <summary>Translates the configuration's section <c>Granary</c> into the server's flags: <c>DataDir</c> is <c>--data-dir</c>.</summary>
internal static partial class SettingsSection
{
    private const string Name = "Granary";

    private static readonly Dictionary<string, Flag> ByKey =
        Flags.Effective.ToDictionary(static flag => Bare(flag.Name), StringComparer.OrdinalIgnoreCase);

    // The section's settings that belong to the application, and not to its server.
    private static readonly string[] OwnSettings = [EmptyStart.Setting, EmptyStart.ServicesSetting, Rehearsal.Setting, Exposure.Setting];

    /// <summary>Returns the flags that have a value. Relative paths start at the content root.</summary>
    /// <exception cref="OrleansConfigurationException">A setting is unknown, or has no simple value.</exception>
    public static Dictionary<string, string> Read(IConfiguration configuration, string contentRoot)
    {
        var section = configuration.GetSection(Name);
        if (!string.IsNullOrEmpty(section.Value))
        {
            throw new OrleansConfigurationException($"{Name} must be a section. A store's address belongs in ConnectionStrings:granary.");
        }

        Dictionary<string, string> flags = [];
        foreach (var setting in ServerSettingsIn(configuration))
        {
            var flag = ByKey.GetValueOrDefault(Bare(setting.Key)) ?? throw Unknown(setting);
            var value = ValueOf(setting, flag);
            if (value.Length > 0 && !flags.TryAdd(flag.Name, Convert(value, flag, contentRoot)))
            {
                throw new OrleansConfigurationException($"{setting.Path} is set in two spellings. Use {KeyOf(flag)} everywhere.");
            }
        }

        return flags;
    }

    /// <summary>Returns the settings that only a store in this process would use.</summary>
    public static IEnumerable<string> Keys(IConfiguration configuration) => ServerSettingsIn(configuration)
        .Select(static setting => setting.Path)
        .Except([ApplicationSecret.Setting, ApplicationSecret.FileSetting], StringComparer.OrdinalIgnoreCase);

    /// <summary>Returns the keys of the server's settings that are in effect, by the names of their flags.</summary>
    public static Dictionary<string, string> KeysByFlag(IConfiguration configuration) => ServerSettingsIn(configuration)
        .Where(static setting => ByKey.ContainsKey(Bare(setting.Key)) && setting.AsEnumerable().Any(static item => IsOn(item.Value)))
        .GroupBy(static setting => ByKey[Bare(setting.Key)].Name)
        .ToDictionary(static flag => flag.Key, static flag => flag.First().Path);

    public static bool IsOn(string? value) => !string.IsNullOrWhiteSpace(value) && FlagValues.AsBool(value.Trim()) != false;

    /// <summary>Refuses a misspelled secret or backup, which matter even if an instance ignores the rest of the section.</summary>
    /// <exception cref="OrleansConfigurationException">There is such a setting.</exception>
    public static void RefuseMisspelled(IConfiguration configuration)
    {
        var keys = Keys(configuration).ToHashSet();
        foreach (var setting in ServerSettingsIn(configuration).Where(setting => keys.Contains(setting.Path)))
        {
            var meant = Spelling.Closest(Bare(setting.Key), ByKey.Keys) is { } close ? ByKey[close].Name : null;
            if (meant is "secret" or "secret-file" || (meant is "backup-url" && !ByKey.ContainsKey(Bare(setting.Key))))
            {
                throw Unknown(setting);
            }
        }
    }

    /// <summary>Returns the items of a setting that is an array, or a text with commas.</summary>
    public static string[] ListOf(IConfiguration configuration, string path)
    {
        var values = configuration.GetSection(path).AsEnumerable().Select(static item => item.Value);
        return string.Join(',', values).Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
    }

    /// <summary>Returns the value of one of the application's own switches; null if it is not set.</summary>
    /// <exception cref="OrleansConfigurationException">The value is wrong.</exception>
    public static bool? SwitchOf(IConfiguration configuration, string path) => configuration[path]?.Trim() switch
    {
        null or "" => null,
        var text => FlagValues.AsBool(text) ?? throw new OrleansConfigurationException($"{path} must be true or false, not \"{text}\"."),
    };

    /// <summary>Returns the data directory that the section names, even if the store is elsewhere.</summary>
    public static IEnumerable<string> DataDirectories(IConfiguration configuration, string contentRoot) => ServerSettingsIn(configuration)
        .Where(static setting => ByKey.GetValueOrDefault(Bare(setting.Key))?.Name == "data-dir" && setting.Value is { Length: > 0 })
        .Select(setting => Path.GetFullPath(setting.Value!.Trim(), contentRoot));

    /// <summary>Returns the data directories that the <c>granary</c> program would use with this process's flags and variables.</summary>
    public static IEnumerable<string> ServerDirectories(IConfiguration configuration) =>
        new[] { configuration["data-dir"], configuration["GRANARY_DATA_DIR"], configuration["ETCD_DATA_DIR"], "default.granary" }
            .Where(static path => !string.IsNullOrWhiteSpace(path))
            .Select(static path => Path.TrimEndingDirectorySeparator(Path.GetFullPath(path!)));

    /// <summary>Returns the variables that the <c>granary</c> program would read, such as <c>ETCD_DATA_DIR</c>.</summary>
    public static IEnumerable<string> ServerVariables(IConfiguration configuration) => configuration.GetChildren()
        .Select(static setting => setting.Key)
        .Where(static key => key.ToUpperInvariant().Split('_', 2) is ["ETCD" or "GRANARY", var flag] && ByKey.ContainsKey(Bare(flag)));

    /// <exception cref="OrleansConfigurationException">A value is wrong.</exception>
    public static ServerOptions Parse(Dictionary<string, string> flags)
    {
        try
        {
            var environment = new Dictionary<string, string>();
            var options = ServerSettings.Read(flags, configFile: null, environment, static warning => throw new SettingsException(warning));
            return options.Raft.IsWitness
                ? throw new SettingsException("--witness has no replica for an application: run it with the granary command")
                : options with { Advisories = [.. options.Advisories.Select(WithKeys)] };
        }
        catch (SettingsException exception)
        {
            throw new OrleansConfigurationException($"Granary cannot start: {WithKeys(exception.Message)}");
        }
    }

    /// <summary>Returns a server's error with the names of its settings.</summary>
    public static string Describe(string error, ServerOptions server)
    {
        const string Key = $"{Name}:DataDir";
        var text = WithKeys(error);
        var directory = Path.TrimEndingDirectorySeparator(Path.GetFullPath(server.EffectiveDataDirectory));
        var isAboutDirectory = text.Contains(directory, StringComparison.Ordinal)
            || text.Contains("data directory", StringComparison.Ordinal);
        return isAboutDirectory && !text.Contains(Key, StringComparison.Ordinal)
            ? $"{text.TrimEnd('.')}. {Key} sets this instance's data directory."
            : text;
    }

    // A quoted command matches as a whole, and so keeps its flags.
    public static string WithKeys(string message) =>
        FlagName().Replace(message, static match => ByKey.TryGetValue(Bare(match.Value), out var flag) ? KeyOf(flag) : match.Value);

    private static IEnumerable<IConfigurationSection> ServerSettingsIn(IConfiguration configuration) =>
        configuration.GetSection(Name).GetChildren().Where(static one => !OwnSettings.Contains(one.Path, StringComparer.OrdinalIgnoreCase));

    private static string Bare(string name) => string.Concat(name.Where(static letter => letter is not ('-' or '_')));

    private static string KeyOf(Flag flag) => $"{Name}:{Bare(CultureInfo.InvariantCulture.TextInfo.ToTitleCase(flag.Name))}";

    // A value from a later source, such as a variable, replaces an array.
    private static string ValueOf(IConfigurationSection setting, Flag flag)
    {
        var items = setting.GetChildren().Select(item => int.TryParse(item.Key, out _) && item.Value is { } value
            ? value
            : throw new OrleansConfigurationException($"{setting.Path} needs a value or an array of values, not a section."));
        var separator = flag.Name == "secret" ? '\n' : flag.IsRepeatable ? Flag.Separator : ',';
        return setting.Value is { Length: > 0 } own ? own.Trim() : string.Join(separator, items);
    }

    private static string Convert(string value, Flag flag, string contentRoot)
    {
        if (IsPath(value, flag) && !value.StartsWith('~'))
        {
            return Path.Combine(contentRoot, value);
        }

        if (flag.Name is "auth-token" or "oidc-issuer")
        {
            // Earlier releases have looked only in the working directory.
            return InnerFile().Replace(value, file => Path.Combine(contentRoot, file.Value) is var path && File.Exists(path)
                ? path
                : file.Value);
        }

        var takesTime = flag.IsDuration || flag.Name == "auto-compaction-retention";
        return takesTime && value.Contains(':') && TimeSpan.TryParse(value, CultureInfo.InvariantCulture, out var time)
            ? FormattableString.Invariant($"{(long)time.TotalMilliseconds}ms")
            : value;
    }

    private static bool IsPath(string value, Flag flag) => flag.Name switch
    {
        "data-dir" => true,
        "backup-url" or "restore-url" => !value.Split('/', Path.DirectorySeparatorChar)[0].Contains(':'),
        "audit-log" => value != "stderr",
        _ => flag.Name.EndsWith("-file", StringComparison.Ordinal),
    };

    private static OrleansConfigurationException Unknown(IConfigurationSection setting)
    {
        var remedy = Spelling.Closest(Bare(setting.Key), ByKey.Keys) is { } close
            ? $"Did you mean {KeyOf(ByKey[close])}?"
            : "The section has the server's flags, such as DataDir. A store's address belongs in ConnectionStrings:granary.";
        return new OrleansConfigurationException($"{setting.Path} is not a setting. {remedy}");
    }

    [GeneratedRegex("`[a-z]+ [^`]*`|--[a-z][a-z0-9-]*|^[a-z]+-[a-z-]+(?=:)")]
    private static partial Regex FlagName();

    [GeneratedRegex(@"(?<=(-file|pub-key|priv-key)=)[^,;\s]+")]
    private static partial Regex InnerFile();
}
