using System.CommandLine;

namespace Granary.Server.Commands;

/// <summary>The options with which a command authenticates to a server and verifies its certificate.</summary>
/// <param name="server">How the help refers to the server.</param>
/// <param name="prefix">A prefix for the option names, for a command that connects to two servers.</param>
internal sealed class CredentialArguments(string server, string prefix = "")
{
    private readonly Option<string> _user = new($"--{prefix}user")
    {
        Description = $"The user, if {server} has authentication enabled. A missing password is read from the terminal or standard input.",
        HelpName = "NAME[:PASSWORD]",
    };

    private readonly Option<string> _password = new($"--{prefix}password")
    {
        Description = $"The password. With it, all of --{prefix}user is the name.",
        HelpName = "PASSWORD",
    };

    private readonly Option<string> _authority = new($"--{prefix}cacert")
    {
        Description = $"CA certificates that verify {server}, in PEM. [default: the system's]",
        HelpName = "FILE",
    };

    private readonly Option<string> _certificate = new($"--{prefix}cert") { Description = $"Client certificate to present to {server}, in PEM.", HelpName = "FILE" };
    private readonly Option<string> _key = new($"--{prefix}key") { Description = "Private key of the client certificate, in PEM. [default: the certificate's file]", HelpName = "FILE" };

    public void AddTo(Command command)
    {
        foreach (var option in (Option[])[_user, _password, _authority, _certificate, _key])
        {
            command.Options.Add(option);
        }
    }

    /// <summary>Reads the options, and prompts for a missing password.</summary>
    /// <exception cref="Settings.SettingsException">There is only a user, or only a password.</exception>
    public EndpointOptions Read(ParseResult parsed, string endpoint, string? defaultUser = null, string? defaultPassword = null)
    {
        var (user, password) = Login(parsed.GetValue(_user), parsed.GetValue(_password), defaultUser, defaultPassword);
        return new(endpoint, user, parsed.GetValue(_authority), parsed.GetValue(_certificate), parsed.GetValue(_key), prefix)
        {
            Password = password,
        };
    }

    private (string? User, string? Password) Login(string? given, string? password, string? defaultUser, string? defaultPassword)
    {
        if ((given ?? defaultUser) is not { Length: > 0 } user)
        {
            return string.IsNullOrEmpty(password) ? default : throw UsageErrors.Exception($"{_password.Name} needs {_user.Name} NAME");
        }

        if (!string.IsNullOrEmpty(password))
        {
            return (user, password);
        }

        if (defaultPassword is not null && given?.Contains(':', StringComparison.Ordinal) is not true)
        {
            return (user, defaultPassword);
        }

        if (user.Split(':', 2) is [var name, var included])
        {
            return (name, included);
        }

        // A script that only inherits a user's name must not wait for input.
        if (given is null)
        {
            return default;
        }

        return PasswordPrompt.Read($"Password of {user} on {server}: ") is { Length: > 0 } typed
            ? (user, typed)
            : throw UsageErrors.Exception($"no password was entered: type it, or pass {_user.Name} NAME:PASSWORD or {_password.Name}");
    }
}
