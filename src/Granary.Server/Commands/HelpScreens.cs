using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;
using Granary.Settings;

namespace Granary.Server.Commands;

/// <summary>Prints the one-screen overview for <c>granary --help</c>, and the flags by topic for <c>granary serve --help</c>.</summary>
/// <param name="standard">The library's help, which the other commands use.</param>
internal sealed class HelpScreens(HelpAction standard) : SynchronousCommandLineAction
{
    private const int Narrowest = 60;
    private const int Widest = 100;
    private const string Indent = "      ";

    private const string Overview = """
        Granary is a strongly consistent key-value store that speaks the etcd v3 API.
        Usage: granary [COMMAND] [FLAGS], where COMMAND is one of:
          serve       Run a server (the default)
          status      Show the health of a running server
          top         Show size and load by prefix
          ranges      List, split and merge key ranges
          limit       Set quotas of prefixes and request rates of users
          streams     Show the subscriptions of grains, or skip a failing revision
          store       Create, list, move and delete named stores
          snapshot    Restore or inspect a snapshot file
          backup      Restore, recover from, list or verify a continuous backup
          export      Write grain states as JSON Lines
          import      Copy the data of a running etcd
          check       Verify a data directory offline
          whoami      Show the identity and roles of a token
          certificate Write a client certificate from a cluster's secret
          proxy       Reach a server with a cluster secret through a local port
          completion  Print a shell completion script
          version     Print the version
          help        Show the flags of a command: granary help serve
        To read and write keys, use etcdctl or any etcd client. Examples of commands:
          granary --data-dir data                              Serve on localhost:2379
          granary snapshot restore backup.db --data-dir data   Restore a snapshot
          granary status --endpoints node1:2379,node2:2379     Check two servers
        """;

    private const string ServeIntroduction =
        "Run a server. Each flag can also be set by the environment variable in brackets, or in a configuration file. "
        + "A SIZE is a number of bytes or has a unit (64MiB, 8GB). A DURATION has a unit (300ms, 1m30s, 7d). "
        + "The other flags of etcd are recognized: the server ignores them with a warning, or explains why it cannot start.";

    public override bool ClearsParseErrors => true;

    public override int Invoke(ParseResult parseResult)
    {
        var output = parseResult.InvocationConfiguration.Output;
        switch (parseResult.CommandResult.Command)
        {
            case RootCommand:
                output.WriteLine(Overview);
                return 0;
            case { Name: ServeCommand.Name }:
                WriteServerFlags(output, Console.IsOutputRedirected ? Widest : Math.Clamp(Console.WindowWidth - 1, Narrowest, Widest));
                return 0;
            default:
                return standard.Invoke(parseResult);
        }
    }

    private static void WriteServerFlags(TextWriter output, int width)
    {
        output.WriteLine("Usage: granary serve [FLAGS]");
        output.WriteLine();
        WriteWrapped(output, ServeIntroduction, indent: "", width);
        output.WriteLine();
        output.WriteLine("Configuration:");
        output.WriteLine("  --config-file FILE  [ETCD_CONFIG_FILE]");
        WriteWrapped(output, ServeCommand.ConfigFileHelp, Indent, width);
        foreach (var topic in Flags.Topics)
        {
            output.WriteLine();
            output.WriteLine($"{topic.Title}:");
            foreach (var flag in topic.Flags.Where(static flag => !flag.IsHidden))
            {
                var value = flag.ValueName.Length == 0 ? "[=false]" : flag.IsValueOptional ? $"[={flag.ValueName}]" : $" {flag.ValueName}";
                output.WriteLine($"  --{flag.Name}{value}  [{flag.EnvironmentVariable}]");
                WriteWrapped(output, flag.Help, Indent, width);
            }
        }
    }

    private static void WriteWrapped(TextWriter output, string text, string indent, int width)
    {
        var line = "";
        foreach (var word in text.Split(' '))
        {
            if (line.Length > 0 && indent.Length + line.Length + 1 + word.Length > width)
            {
                output.WriteLine(indent + line);
                line = "";
            }

            line = line.Length == 0 ? word : $"{line} {word}";
        }

        output.WriteLine(indent + line);
    }
}
