using System.CommandLine;
using System.CommandLine.Help;
using Granary.Api;
using Granary.Hosting;
using Granary.Hosting.Logging;
using Granary.Platform;
using Granary.Server.Backups;
using Granary.Server.Commands;
using Granary.Server.Export;
using Granary.Server.Import;
using Granary.Server.Stores;
using Granary.Settings;

namespace Granary.Server;

/// <summary>Parses the arguments of <c>granary</c> and runs the command that they select.</summary>
internal static class CommandLine
{
    private const string VersionFlag = "--version";

    /// <param name="args">The program's arguments.</param>
    /// <param name="cancellationToken">A token that stops the command, as a signal does.</param>
    /// <returns>The exit code.</returns>
    public static async Task<int> Run(string[] args, CancellationToken cancellationToken = default)
    {
        args = args is ["help", .. var topic] ? [.. topic, "--help"] : args;
        var parsed = Parse(args);
        Command[] commands = [parsed.RootCommandResult.Command, parsed.CommandResult.Command];
        var switches = commands.SelectMany(static command => command.Options).OfType<Option<bool>>();
        if (switches.Any(option => option.Name == VersionFlag && parsed.GetValue(option)))
        {
            PrintVersion();
            return 0;
        }

        if (UsageErrors.Of(parsed, args) is { } error)
        {
            var command = parsed.CommandResult.Command;
            var standardError = command is RootCommand or { Name: ServeCommand.Name } ? ServeCommand.StandardErrorOf(parsed) : new StandardError(LogFormat.Text);
            standardError.Fail(error);
            standardError.Report($"run \"{PathOf(command)} --help\" for usage");
            return UsageErrors.ExitCode;
        }

        HomeDirectory.Ensure();

        // The library would handle signals only after the command's first await.
        using var termination = new Termination(ServerProcess.ExitTimeout);
        using var stopping = CancellationTokenSource.CreateLinkedTokenSource(termination.Requested, cancellationToken);
        return await parsed.InvokeAsync(
            new InvocationConfiguration { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = null }, stopping.Token);
    }

    /// <summary>Parses the arguments without running the command.</summary>
    public static ParseResult Parse(string[] args)
    {
        var root = new RootCommand();
        var serve = new Command(ServeCommand.Name);
        ServeCommand.AddTo(root);
        ServeCommand.AddTo(serve);

        var version = new Command("version", "Print the version of Granary, and the etcd version that it reports to clients.");
        version.SetAction(static _ => PrintVersion());

        // Run turns "help" into --help when it comes first. The command exists for completion and suggestions.
        var help = new Command("help", "Show the flags of a command.");
        help.SetAction(static _ => Parse(["--help"]).Invoke());

        Command[] commands =
        [
            serve, StatusCommand.Create(), TopCommand.Create(), RangesCommand.Create(), LimitCommand.Create(), StreamsCommand.Create(),
            StoreCommand.Create(), SnapshotCommand.Create(), BackupCommand.Create(), ExportCommand.Create(),
            ImportCommand.Create(), CheckCommand.Create(), WhoAmICommand.Create(), ProxyCommand.Create(), CertificateCommand.Create(),
            CompletionCommand.Create(), version, help,
        ];
        foreach (var command in commands)
        {
            root.Subcommands.Add(command);
        }

        var helpOption = root.Options.OfType<HelpOption>().Single();
        helpOption.Aliases.Remove(Arguments.SlashHelp);
        helpOption.Action = new HelpScreens((HelpAction)helpOption.Action!);
        root.Options.Remove(root.Options.OfType<VersionOption>().Single());
        root.Options.Add(new Option<bool>(VersionFlag));
        serve.Options.Add(new Option<bool>(VersionFlag));
        return root.Parse(Arguments.Normalize(root, args), new ParserConfiguration { ResponseFileTokenReplacer = null });
    }

    // Tools that manage etcd parse the first line.
    private static void PrintVersion()
    {
        Console.WriteLine($"etcd Version: {ProductVersion.Etcd}");
        Console.WriteLine($"Granary Version: {ProductVersion.Granary}");
        Console.WriteLine($".NET Version: {Environment.Version}");
    }

    private static string PathOf(Command command) => command.Parents.OfType<Command>().FirstOrDefault() is { } parent ? $"{PathOf(parent)} {command.Name}" : "granary";
}
