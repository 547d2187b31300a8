using System.CommandLine;
using Granary.Client.Connections;
using Granary.Protos.Admin;

namespace Granary.Server.Commands;

/// <summary><c>granary whoami</c>: shows the identity and the roles that a running server gives to credentials.</summary>
internal static class WhoAmICommand
{
    private static readonly UnaryMethod<WhoAmIRequest, WhoAmIResponse> Method =
        new("Identities/WhoAmI", CallKind.Read, WhoAmIResponse.Parser, "granarypb");

    public static Command Create()
    {
        var json = new Option<bool>("--json") { Description = "Print the response as one line of JSON." };
        var command = new Command("whoami", "Show the identity and the roles of a token or a user, or why a token is rejected.") { json };
        var servers = new ServerArguments();
        servers.AddTo(command);
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(
            () => servers.Run(parsed, server => Show(server, parsed.GetValue(json), cancellationToken)), cancellationToken));
        return command;
    }

    private static async Task<int> Show(RemoteServer server, bool asJson, CancellationToken cancellationToken)
    {
        var identity = await server.Calls.Invoke(Method, new WhoAmIRequest(), cancellationToken);
        if (asJson)
        {
            Reports.PrintJson(identity);
            return 0;
        }

        Print("user", identity.User.Length > 0 ? [identity.User] : []);
        Print("roles", identity.Roles);
        if (identity.ExpiresAt != 0)
        {
            Print("groups", identity.Groups);
            Print("rules", identity.Rules);
            Print("expires", [$"{DateTimeOffset.FromUnixTimeSeconds(identity.ExpiresAt):u}"]);
            if (identity.Rules.Count == 0)
            {
                Reports.Warn(["no rule matches: add the user or a group with etcdctl user add NAME --no-password, and grant it a role"]);
            }
        }

        if (!identity.AuthEnabled)
        {
            Reports.Warn(["authentication is disabled, so every client has full access"]);
        }

        return 0;
    }

    private static void Print(string label, IEnumerable<string> values) =>
        Console.WriteLine($"{label + ":",-9}{string.Join(", ", values.Select(Reports.Name).DefaultIfEmpty("(none)"))}");
}
