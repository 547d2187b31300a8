using System.CommandLine;

namespace Granary.Server.Commands;

/// <summary>The options with which a command authenticates to a server and verifies its certificate.</summary>
/// <param name="server">How the help refers to the server.</param>
/// <param name="prefix">A prefix for the option names, for a command that connects to two servers.</param>
internal sealed class CredentialArguments(string server, string prefix = "")
{
    private readonly Option<string> _user = new($"--{prefix}user") { Description = $"User and password, if {server} has authentication enabled.", HelpName = "NAME:PASSWORD" };

    private readonly Option<string> _authority = new($"--{prefix}cacert")
    {
        Description = $"CA certificates that verify {server}, in PEM. [default: the system's]",
        HelpName = "FILE",
    };

    private readonly Option<string> _certificate = new($"--{prefix}cert") { Description = $"Client certificate to present to {server}, in PEM.", HelpName = "FILE" };
    private readonly Option<string> _key = new($"--{prefix}key") { Description = "Private key of the client certificate, in PEM. [default: the certificate's file]", HelpName = "FILE" };

    public void AddTo(Command command)
    {
        foreach (var option in (Option[])[_user, _authority, _certificate, _key])
        {
            command.Options.Add(option);
        }
    }

    public EndpointOptions Read(ParseResult parsed, string endpoint) =>
        new(endpoint, parsed.GetValue(_user), parsed.GetValue(_authority), parsed.GetValue(_certificate), parsed.GetValue(_key), prefix);
}
