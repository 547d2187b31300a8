using System.CommandLine;
using System.CommandLine.Parsing;
using Granary.Hosting;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Logging;
using Granary.Settings;

namespace Granary.Server.Commands;

/// <summary><c>granary serve</c>: runs a server. The root command does the same, so that Granary accepts etcd's command lines.</summary>
internal static class ServeCommand
{
    public const string Name = "serve";

    public const string ConfigFileHelp = "YAML file whose keys are flag names. If it is given, the other flags and their environment variables are ignored.";

    /// <summary>Returns the server flags that a command line sets, by name without dashes, and the configuration file that it names.</summary>
    public static (Dictionary<string, string> Flags, string? ConfigFile) FlagsOf(ParseResult parsed)
    {
        var given = new Dictionary<string, string>();
        foreach (var option in parsed.CommandResult.Command.Options.OfType<Option<string>>())
        {
            if (parsed.GetResult(option) is { Implicit: false } result)
            {
                var name = option.Name["--".Length..];
                var values = result.Tokens.Select(static token => token.Value);
                var isRepeatable = Flags.Effective.Any(flag => flag.IsRepeatable && flag.Name == name);
                given[name] = isRepeatable ? string.Join(Flag.Separator, values) : values.LastOrDefault("true");
            }
        }

        given.Remove("config-file", out var configFile);
        return (given, configFile);
    }

    /// <summary>Returns standard error in the requested log format, even if the rest of the command line is invalid.</summary>
    public static StandardError StandardErrorOf(ParseResult parsed)
    {
        return new StandardError(
            SettingsReader.LogFormatOf(Given("--log-format"), Given("--config-file"), Environment.GetEnvironmentVariables()));

        string? Given(string option) => parsed.Tokens.Zip(parsed.Tokens.Skip(1))
            .LastOrDefault(keyValue => keyValue.First.Type == TokenType.Option && keyValue.First.Value == option && keyValue.Second.Type == TokenType.Argument).Second?.Value;
    }

    /// <summary>Gives a command the server's flags and action.</summary>
    public static void AddTo(Command command)
    {
        command.Options.Add(new Option<string>("--config-file"));
        foreach (var flag in Flags.Effective)
        {
            Add(command, flag.Name, flag.IsSwitch, flag.IsHidden);
        }

        foreach (var flag in EtcdFlags.All.Where(static flag => !flag.IsInFilesOnly))
        {
            Add(command, flag.Name, flag.IsSwitch, hidden: true);
        }

        command.SetAction((parsed, cancellationToken) =>
        {
            var (flags, file) = FlagsOf(parsed);
            return Serve(flags, file, StandardErrorOf(parsed), cancellationToken);
        });
    }

    private static void Add(Command command, string name, bool isSwitch, bool hidden)
    {
        var option = new Option<string>("--" + name)
        {
            Hidden = hidden,

            // As in etcd, the last occurrence wins, so that a user can override the flags of a script or an image.
            Arity = isSwitch ? ArgumentArity.ZeroOrMore : ArgumentArity.OneOrMore,
            CustomParser = static result => result.Tokens.Count > 0 ? result.Tokens[^1].Value : null,
        };
        command.Options.Add(option);
    }

    private static async Task<int> Serve(
        Dictionary<string, string> flags, string? configFile, StandardError standardError, CancellationToken cancellationToken)
    {
        standardError.ReportCrashes();
        try
        {
            var options = ServerSettings.Read(flags, configFile, Environment.GetEnvironmentVariables(), standardError.Warn);
            await ServerProcess.Run(options, cancellationToken);
            return 0;
        }
        catch (SettingsException exception)
        {
            standardError.Fail(exception.Message);
            return exception.ExitCode;
        }
        catch (ServerFailedException exception)
        {
            standardError.Fail(exception.Message);
            return ServerFailedException.ExitCode;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            standardError.Report("stopped by a signal before it was ready to serve");
            return 0;
        }
        catch (Exception exception)
        {
            // One line by default, and the stack trace at the debug level.
            var isDebug = "debug".Equals(flags.GetValueOrDefault("log-level"), StringComparison.OrdinalIgnoreCase);
            standardError.Fail($"cannot serve: {(isDebug ? exception : SystemErrors.Describe(exception.GetBaseException()))}");
            return 1;
        }
    }
}
