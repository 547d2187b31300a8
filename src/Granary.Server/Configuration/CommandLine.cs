using System.CommandLine;
using System.CommandLine.Parsing;
using Granary.Log.Engines.Postgres.ConnectionStrings;
using Granary.Server.Commands;
using Granary.Server.Hosting;

namespace Granary.Server.Configuration;

/// <summary>The <c>granary</c> command.</summary>
internal static class CommandLine
{
    private const int UsageExitCode = 2;
    private const string ServeCommand = "serve";
    private const string VersionFlag = "--version";

    /// <summary>Whether arguments, as far as one sees without a look at each, have a server run.</summary>
    public static bool Serves(string[] args) => args is [] or ["serve", ..] or [['-', ..], ..];

    /// <param name="args">What the program was called with.</param>
    /// <param name="configureSilo">Adds to a server's silo what others have in this process.</param>
    /// <returns>The exit code.</returns>
    public static async Task<int> Run(string[] args, Action<ISiloBuilder>? configureSilo = null)
    {
        var parsed = Parse(args, configureSilo);
        var version = parsed.RootCommandResult.Command.Options.OfType<Option<bool>>().Single(static option => option.Name == VersionFlag);
        if (parsed.GetValue(version))
        {
            Console.WriteLine($"etcd Version: {ProductVersion.Etcd}");
            Console.WriteLine($"Granary Version: {ProductVersion.Granary}");
            Console.WriteLine($".NET Version: {Environment.Version}");
            return 0;
        }

        if (parsed.Errors.Count > 0)
        {
            var standardError = parsed.CommandResult.Command is RootCommand or { Name: ServeCommand } ? StandardErrorOf(parsed) : new StandardError(LogFormat.Text);
            standardError.Fail(UsageError(parsed, args));
            standardError.Tell("usage: granary [COMMAND] [--FLAG=VALUE ...]; --help behind a command lists its flags");
            return UsageExitCode;
        }

        // The library would listen for signals only when the command has come to its first wait.
        using var termination = new Termination(GranaryServer.ExitTimeout);
        return await parsed.InvokeAsync(
            new InvocationConfiguration { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = null }, termination.Requested);
    }

    /// <summary>Parses the arguments without running the command.</summary>
    public static ParseResult Parse(string[] args, Action<ISiloBuilder>? configureSilo = null)
    {
        var root = new RootCommand("Granary: a strongly consistent key-value store that speaks the etcd v3 API. Without a command it serves.");
        var serve = new Command(ServeCommand, "Run a server (the default).");
        foreach (var command in (Command[])[root, serve])
        {
            AddServe(command, configureSilo);
        }

        root.Subcommands.Add(serve);
        root.Subcommands.Add(StatusCommand.Create());
        root.Subcommands.Add(SnapshotCommand.Create());
        root.Subcommands.Add(CheckCommand.Create());
        root.Subcommands.Add(ImportCommand.Create());
        root.Subcommands.Add(CompletionCommand.Create());
        foreach (var option in root.Options.OfType<VersionOption>().ToArray())
        {
            root.Options.Remove(option);
        }

        root.Options.Add(new Option<bool>(VersionFlag) { Description = "Print the versions: etcd's that clients are told, and Granary's." });
        return root.Parse([.. args.Select(DoubleDash)]);
    }

    /// <summary>Returns the server flags that a command line sets, by name without dashes, and the configuration file that it names.</summary>
    public static (Dictionary<string, string> Flags, string? ConfigFile) ServerFlagsOf(ParseResult parsed)
    {
        var given = new Dictionary<string, string>();
        foreach (var option in parsed.CommandResult.Command.Options.OfType<Option<string>>())
        {
            if (parsed.GetResult(option) is { Implicit: false } result)
            {
                given[option.Name["--".Length..]] = result.Tokens.Count > 0 ? result.Tokens[^1].Value : "true";
            }
        }

        given.Remove("config-file", out var configFile);
        return (given, configFile);
    }

    private static void AddServe(Command command, Action<ISiloBuilder>? configureSilo)
    {
        var configFile = new Option<string>("--config-file")
        {
            Description = "YAML file of settings, keys named as the flags; then the only source. [environment: ETCD_CONFIG_FILE]",
            HelpName = "FILE",
        };
        command.Options.Add(configFile);
        foreach (var flag in Flags.Effective)
        {
            Add(command, flag.Name, $"{flag.Help} [environment: {flag.EnvironmentVariable}]", flag.IsSwitch,
                hidden: flag.Name.StartsWith("experimental-", StringComparison.Ordinal));
        }

        foreach (var flag in EtcdFlags.All.Where(static flag => !flag.IsInFilesOnly))
        {
            Add(command, flag.Name, "Known for etcd's sake; sets nothing here.", flag.IsSwitch, hidden: true);
        }

        command.SetAction((parsed, cancellationToken) =>
        {
            var (flags, file) = ServerFlagsOf(parsed);
            return Serve(flags, file, StandardErrorOf(parsed), configureSilo, cancellationToken);
        });
    }

    private static void Add(Command command, string name, string help, bool isSwitch, bool hidden)
    {
        var option = new Option<string>("--" + name)
        {
            Description = help,
            HelpName = "VALUE",
            Hidden = hidden,

            // The last one counts, as with etcd: who starts it by a script or an image has flags of their own behind those.
            Arity = isSwitch ? ArgumentArity.ZeroOrMore : ArgumentArity.OneOrMore,
            CustomParser = static result => result.Tokens.Count > 0 ? result.Tokens[^1].Value : null,
        };
        command.Options.Add(option);
    }

    private static async Task<int> Serve(
        Dictionary<string, string> flags, string? configFile, StandardError standardError, Action<ISiloBuilder>? configureSilo, CancellationToken cancellationToken)
    {
        standardError.ReportCrashes();
        try
        {
            var options = Settings.Read(flags, configFile, Environment.GetEnvironmentVariables(), standardError.Warn);
            await GranaryServer.Run(options, cancellationToken, configureSilo);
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
            standardError.Tell("told to stop before it was ready to serve");
            return 0;
        }
        catch (Exception exception)
        {
            // Whatever it is: a line for people, and the whole of it for whoever asks.
            var isDebug = "debug".Equals(flags.GetValueOrDefault("log-level"), StringComparison.OrdinalIgnoreCase);
            standardError.Fail($"cannot serve: {(isDebug ? exception : SystemErrors.Describe(exception.GetBaseException()))}");
            return 1;
        }
    }

    // The parser quotes the argument that it rejects. If the shell has split an unquoted connection string, that may be any part of a password.
    private static string UsageError(ParseResult parsed, string[] args)
    {
        var postgres = Array.FindIndex(args, static arg => (arg.StartsWith('-') && arg.TrimStart('-').Split('=')[0] == "postgres") || PostgresConnectionString.MayContainPassword(arg));
        var rejected = parsed.UnmatchedTokens is [var token, ..] ? Array.FindLastIndex(args, arg => DoubleDash(arg).Contains(token, StringComparison.Ordinal)) : -1;
        var message = parsed.Errors[0].Message;
        return postgres >= 0 && (rejected >= postgres || PostgresConnectionString.MayContainPassword(message))
            ? $"argument {Math.Max(rejected, postgres) + 1} is not a known flag. It is not shown, because it may be part of a connection string, which needs quotes if it has spaces"
            : message;
    }

    /// <summary>In the form that was asked for, whatever else is wrong with what was given.</summary>
    private static StandardError StandardErrorOf(ParseResult parsed)
    {
        return new StandardError(Settings.LogFormatOf(Given("--log-format"), Given("--config-file"), Environment.GetEnvironmentVariables()));

        string? Given(string option) => parsed.Tokens.Zip(parsed.Tokens.Skip(1))
            .LastOrDefault(pair => pair.First.Type == TokenType.Option && pair.First.Value == option && pair.Second.Type == TokenType.Argument).Second?.Value;
    }

    // etcd takes long flags behind one dash as well.
    private static string DoubleDash(string arg) =>
        arg.Length > 2 && arg[0] == '-' && arg[1] != '-' && char.IsAsciiLetter(arg[1]) ? "-" + arg : arg;
}
