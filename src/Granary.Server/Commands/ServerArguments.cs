using System.CommandLine;
using Granary.Client;
using Granary.Settings;
using Grpc.Core;

namespace Granary.Server.Commands;

/// <summary>The options that select running servers and authenticate to them, with etcdctl's environment variables as defaults.</summary>
/// <param name="purpose">How the help describes the endpoints.</param>
internal sealed class ServerArguments(string purpose = "Members of the cluster, of which the first that is reachable is used")
{
    private const string DefaultEndpoint = "localhost:2379";

    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(30);

    private readonly CredentialArguments _credentials = new("the server");

    private readonly Option<string> _endpoints = new("--endpoints", "--endpoint")
    {
        Description = $"{purpose}, comma-separated, each HOST:PORT or a URL. [default: ETCDCTL_ENDPOINTS, or {DefaultEndpoint}] "
            + "With ETCDCTL_ENDPOINTS, the credentials default to ETCDCTL_USER, ETCDCTL_PASSWORD, ETCDCTL_CACERT, ETCDCTL_CERT and "
            + $"ETCDCTL_KEY. Without certificates, the secret defaults to {SecretArgument.Variables}.",
        HelpName = "ENDPOINT,...",
    };

    /// <summary>Makes a command run against one cluster through Granary's own service.</summary>
    public static Command WithAction(Command command, Func<ParseResult, IKeyspaceAdministration, CancellationToken, Task> run) =>
        WithServer(
            command, (parsed, server, cancellationToken) => run(parsed, new KeyspaceAdministration(server.Calls), cancellationToken));

    /// <summary>Makes a command run against the first reachable member of one cluster.</summary>
    public static Command WithServer(Command command, Func<ParseResult, RemoteServer, CancellationToken, Task> run)
    {
        var servers = new ServerArguments();
        servers.AddTo(command);
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(
            () => servers.Run(
                parsed,
                async server =>
                {
                    await run(parsed, server, cancellationToken);
                    return 0;
                }),
            cancellationToken));
        return command;
    }

    public void AddTo(Command command)
    {
        command.Options.Add(_endpoints);
        _credentials.AddTo(command);
    }

    /// <exception cref="SettingsException">There is no endpoint.</exception>
    public IReadOnlyList<EndpointOptions> Read(ParseResult parsed)
    {
        var given = parsed.GetValue(_endpoints);
        var inherited = given is null ? Etcdctl("ENDPOINTS") : null;
        var targets = (given ?? inherited ?? DefaultEndpoint).Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        if (targets.Length == 0)
        {
            throw new SettingsException("the list of endpoints is empty: write HOST:PORT, http://HOST:PORT or https://HOST:PORT");
        }

        // etcdctl's credentials belong to etcdctl's cluster, and are not sent to endpoints on the command line.
        var first = inherited is null
            ? _credentials.Read(parsed, targets[0])
            : _credentials.Read(parsed, targets[0], Etcdctl("USER"), Etcdctl("PASSWORD"));
        var all = targets.Select(target => first with { Endpoint = target });
        return [.. (inherited is null ? all : all.Select(WithEtcdctlCertificates)).Select(WithInheritedSecret)];
    }

    /// <summary>Runs a command against the first server that is reachable, and returns its exit code.</summary>
    public async Task<int> Run(ParseResult parsed, Func<RemoteServer, Task<int>> run)
    {
        var targets = Read(parsed);
        for (var i = 0; ; i++)
        {
            using var server = RemoteServer.Open(targets[i], CallTimeout);
            try
            {
                return await run(server);
            }
            catch (GranaryException exception) when (exception is { StatusCode: StatusCode.Unavailable, MayHaveHappened: false } && i + 1 < targets.Count)
            {
                await Console.Error.WriteLineAsync($"granary: skipping {server.Address}: {ConnectionFailure.Of(exception)}");
            }
            catch (GranaryException exception) when (exception.StatusCode == StatusCode.Unimplemented)
            {
                throw new SettingsException($"{server.Address} is etcd or an earlier release of Granary, and does not support this command");
            }
            catch (GranaryException exception) when (exception.Message.StartsWith("granary: ", StringComparison.Ordinal))
            {
                await Console.Error.WriteLineAsync(exception.Message);
                return 1;
            }
        }
    }

    private static string? Etcdctl(string setting) => Environment.GetEnvironmentVariable($"ETCDCTL_{setting}") is { Length: > 0 } value ? value : null;

    private static EndpointOptions WithInheritedSecret(EndpointOptions options) =>
        options is { Secret: null, AuthorityFile: null, CertificateFile: null }
            ? options with { Secret = SecretArgument.FromEnvironment() }
            : options;

    private static EndpointOptions WithEtcdctlCertificates(EndpointOptions options)
    {
        var inherited = options with
        {
            AuthorityFile = options.AuthorityFile ?? Etcdctl("CACERT"),
            CertificateFile = options.CertificateFile ?? Etcdctl("CERT"),
            KeyFile = options.KeyFile ?? Etcdctl("KEY"),
        };

        // For etcdctl, a certificate implies TLS at an endpoint without a scheme.
        var impliesTls = (inherited.AuthorityFile ?? inherited.CertificateFile) is not null && !options.Endpoint.Contains("://", StringComparison.Ordinal);
        return impliesTls ? inherited with { Endpoint = $"https://{options.Endpoint}" } : inherited;
    }
}
