using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.Json;
using System.Text.Json.Serialization;
using Granary.Hosting;
using Granary.Server.Commands;
using Granary.Settings;

namespace Granary.Server.Tests.Releases;

/// <summary>Every released command, flag, environment variable and configuration file key is still accepted.</summary>
public sealed class ReleasedCommandLineTests : IDisposable
{
    private static readonly JsonSerializerOptions Json = new() { Converters = { new ListenUrlConverter(), new SecretConverter() } };

    private static readonly ReleasedFlag[] AllFlags = [.. ReleasedList.Rows("flags.txt").Select(static row => new ReleasedFlag(row[0], row[1], row[2], row[3..]))];
    private static readonly ReleasedFlag[] AcceptedFlags = [.. AllFlags.Where(static flag => flag.Kind != "recognized")];
    private static readonly ReleasedFlag[] EffectiveFlags = [.. AllFlags.Where(static flag => flag.Kind == "effective")];

    private readonly string _configFile = Path.GetTempFileName();

    public void Dispose() => File.Delete(_configFile);

    [Fact]
    public void Every_command_line_is_parsed() => Assert.All(ReleasedList.Rows("commands.txt"), static arguments =>
    {
        var tokens = Parse(arguments).Tokens;

        // An unknown name causes no error where the parser can take it for a value, or when help is requested.
        Assert.Equal(arguments.Count(static argument => argument[0] is '-' or '/'), tokens.Count(static token => token.Type == TokenType.Option));
        Assert.True(tokens[0].Type != TokenType.Argument, $"{tokens[0].Value} is unknown");
    });

    [Fact]
    public void Every_flag_is_parsed_with_and_without_the_serve_command() => Assert.All(AllFlags, static flag =>
    {
        foreach (var arguments in (string[][])[[flag.Argument], ["serve", flag.Argument]])
        {
            Assert.Equal([NameAndValue(flag.Argument)], ServeCommand.FlagsOf(Parse(arguments)).Flags);
        }
    });

    [Fact]
    public void Every_flag_accepts_its_released_values() => Assert.All(AcceptedFlags, static flag => Options(flag.Arguments));

    [Fact]
    public void Every_effective_flag_changes_the_options() => Assert.All(EffectiveFlags, static flag =>
    {
        var options = Options(flag.Arguments);

        // If the other flags are invalid without this one, that also shows an effect.
        if (Record.Exception(() => Options(flag.RequiredArguments)) is not SettingsException)
        {
            Assert.NotEqual(Options(flag.RequiredArguments), options);
        }
    });

    [Fact]
    public void Every_effective_flag_is_a_setting_of_GranaryHost() =>
        Assert.All(EffectiveFlags, static flag => SettingsReader.CheckNames([NameAndValue(flag.Argument).Key]));

    [Fact]
    public void Every_environment_variable_is_equivalent_to_its_flag() => Assert.All(AcceptedFlags, static flag =>
        Assert.Equal(Options(flag.Arguments), Options(flag.RequiredArguments, new() { [flag.Variable] = NameAndValue(flag.Argument).Value })));

    [Fact]
    public void Every_configuration_key_is_equivalent_to_its_flag() => Assert.All(AcceptedFlags, flag =>
    {
        var yaml = flag.Arguments.Select(NameAndValue).Select(static entry => $"{entry.Key}: '{entry.Value}'");
        Assert.Equal(Options(flag.Arguments), OptionsFromFile(string.Join('\n', yaml)));
    });

    [Fact]
    public void Every_rejected_etcd_flag_is_accepted_as_an_empty_configuration_key() =>
        Assert.All(AllFlags.Except(AcceptedFlags), flag => OptionsFromFile($"{NameAndValue(flag.Argument).Key}:"));

    [Fact]
    public void Every_configuration_section_is_equivalent_to_its_flags() => Assert.All(ReleasedList.Lines("config-keys.txt"), line =>
    {
        var sides = line.Split("=>");
        Assert.Equal(Options(ReleasedList.Words(sides[1])), OptionsFromFile(sides[0]));
    });

    [Fact]
    public void ETCD_CONFIG_FILE_names_the_configuration_file()
    {
        File.WriteAllText(_configFile, "name: one");
        Assert.Equal(Options(["--name=one"]), Options([], new() { ["ETCD_CONFIG_FILE"] = _configFile }));
    }

    private string OptionsFromFile(string yaml)
    {
        File.WriteAllText(_configFile, yaml);
        return Options([$"--config-file={_configFile}"]);
    }

    // As JSON, because the options contain lists, which records compare by reference.
    private static string Options(string[] arguments, Dictionary<string, string>? environment = null)
    {
        var (flags, configFile) = ServeCommand.FlagsOf(Parse(arguments));
        return JsonSerializer.Serialize(ServerSettings.Read(flags, configFile, environment ?? [], warn: static _ => { }), Json);
    }

    private static ParseResult Parse(string[] arguments)
    {
        var parsed = CommandLine.Parse(arguments);
        Assert.Empty(parsed.Errors.Select(static error => error.Message));
        return parsed;
    }

    private static KeyValuePair<string, string> NameAndValue(string argument)
    {
        var parts = argument["--".Length..].Split('=', 2);
        return new(parts[0], parts.Length == 2 ? parts[1] : "true");
    }

    private sealed record ReleasedFlag(string Kind, string Variable, string Argument, string[] RequiredArguments)
    {
        public string[] Arguments => [Argument, .. RequiredArguments];

        public override string ToString() => string.Join(' ', [Variable, .. Arguments]);
    }

    // IPAddress has properties that throw.
    private sealed class ListenUrlConverter : JsonConverter<ListenUrl>
    {
        public override ListenUrl Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => ListenUrl.Parse(reader.GetString()!);

        public override void Write(Utf8JsonWriter writer, ListenUrl value, JsonSerializerOptions options) => writer.WriteStringValue(value.Text);
    }

    // A certificate has such properties too.
    private sealed class SecretConverter : JsonConverter<ClusterSecret>
    {
        public override ClusterSecret Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            ClusterSecret.Parse(reader.GetString()!);

        public override void Write(Utf8JsonWriter writer, ClusterSecret value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.Text);
    }
}
