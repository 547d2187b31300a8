using System.CommandLine;
using Granary.Client.Connections;
using Granary.Settings;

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

    private readonly Option<string> _passwordFile = new($"--{prefix}password-file")
    {
        Description = $"A file with the password, instead of --{prefix}password.",
        HelpName = "FILE",
    };

    private readonly Option<string> _tokenFile = new($"--{prefix}token-file")
    {
        Description = $"A file with the token of an identity provider that {server} trusts, instead of --{prefix}user.",
        HelpName = "FILE",
    };

    private readonly SecretArgument _secret = new(server, prefix);

    private readonly Option<string> _authority = new($"--{prefix}cacert")
    {
        Description = $"CA certificates that verify {server}, in PEM. [default: the system's]",
        HelpName = "FILE",
    };

    private readonly Option<string> _certificate = new($"--{prefix}cert") { Description = $"Client certificate to present to {server}, in PEM.", HelpName = "FILE" };
    private readonly Option<string> _key = new($"--{prefix}key") { Description = "Private key of the client certificate, in PEM. [default: the certificate's file]", HelpName = "FILE" };

    public void AddTo(Command command)
    {
        foreach (var option in (Option[])[_user, _password, _passwordFile, _tokenFile, _secret.Option, _authority, _certificate, _key])
        {
            command.Options.Add(option);
        }
    }

    /// <summary>Reads the options, and prompts for a missing password.</summary>
    /// <exception cref="SettingsException">There is only a user or only a password, or the token file cannot be used.</exception>
    public EndpointOptions Read(ParseResult parsed, string endpoint, string? defaultUser = null, string? defaultPassword = null)
    {
        var (user, password, tokenFile) = (parsed.GetValue(_user), parsed.GetValue(_password), parsed.GetValue(_tokenFile));
        if (parsed.GetValue(_passwordFile) is { } path)
        {
            password = password is null
                ? PasswordFile.Read(_passwordFile.Name, path)
                : throw UsageErrors.Exception($"pass either {_password.Name} or {_passwordFile.Name}");
        }

        if (string.IsNullOrEmpty(tokenFile))
        {
            (user, password) = Login(user, password, defaultUser, defaultPassword);
        }
        else if ((user ?? password) is not null)
        {
            throw UsageErrors.Exception($"{_tokenFile.Name} replaces {_user.Name} and {_password.Name}: pass only one kind of credentials");
        }

        return new(endpoint, user, parsed.GetValue(_authority), parsed.GetValue(_certificate), parsed.GetValue(_key), prefix)
        {
            Password = password,
            Secret = _secret.Read(parsed),
            TokenProvider = string.IsNullOrEmpty(tokenFile) ? null : TokenProviderOf(tokenFile),
        };
    }

    // A file is read again before its token expires. A pipe can be read only once.
    private Func<CancellationToken, ValueTask<string>> TokenProviderOf(string path)
    {
        try
        {
            using var file = TokenText.Open(path);
            var (first, isPipe) = (TokenText.Read(file), !file.CanSeek);
            return _ => new(isPipe ? first : TokenText.Read(path));
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException(TokenText.ExpiryOf(path) is null
                ? $"{_tokenFile.Name}: {path} cannot be used: {SystemErrors.OfFile(exception, path)}"
                : $"{_tokenFile.Name} takes the name of a file, not the token itself");
        }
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
