using System.CommandLine;
using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Server.Configuration;
using Granary.Server.Import;
using Grpc.Core;
using Grpc.Health.V1;
using Spectre.Console;

namespace Granary.Server.Commands;

/// <summary><c>granary status</c>: reports the health of running servers, in a table for people and as an exit code for scripts.</summary>
internal static class StatusCommand
{
    private const string DefaultEndpoint = "localhost:2379";
    private const int RedirectedWidth = 200;

    // For each endpoint. Container runtimes wait about this long for a health check.
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    public static Command Create()
    {
        var endpoints = new Option<string>("--endpoints", "--endpoint")
        {
            Description = $"Servers to check, comma-separated, each HOST:PORT or a URL. [default: ETCDCTL_ENDPOINTS, or {DefaultEndpoint}]",
            HelpName = "ENDPOINT,...",
        };
        var json = new Option<bool>("--json") { Description = "Print one line of JSON for each endpoint." };
        var credentials = new CredentialArguments("the server");
        var command = new Command("status", "Show the health of running servers. The exit code is 0 if each can read and write and has no alarm, and 1 otherwise.")
        {
            endpoints, json,
        };
        credentials.AddTo(command);
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(async () =>
        {
            var given = parsed.GetValue(endpoints);
            var inherited = given is null ? Etcdctl("ENDPOINTS") : null;
            var targets = (given ?? inherited ?? DefaultEndpoint).Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
            if (targets.Length == 0)
            {
                throw new SettingsException("the list of endpoints is empty: write HOST:PORT, http://HOST:PORT or https://HOST:PORT");
            }

            var exitCode = 0;
            foreach (var target in targets)
            {
                // An endpoint that fails does not hide the others.
                exitCode = Math.Max(exitCode, await CommandErrors.Run(() => Report(target, Reach, parsed.GetValue(json), targets.Length == 1, cancellationToken), cancellationToken));
                if (cancellationToken.IsCancellationRequested)
                {
                    break;
                }
            }

            return exitCode;

            // etcdctl's credentials belong to etcdctl's endpoints, and are not sent to others.
            EndpointOptions Reach(string endpoint) => inherited is null ? credentials.Read(parsed, endpoint) : WithEtcdctlCredentials(credentials.Read(parsed, endpoint));
        }, cancellationToken));
        return command;
    }

    private static string? Etcdctl(string setting) => Environment.GetEnvironmentVariable($"ETCDCTL_{setting}") is { Length: > 0 } value ? value : null;

    private static EndpointOptions WithEtcdctlCredentials(EndpointOptions options)
    {
        var inherited = options with
        {
            User = options.User ?? (Etcdctl("USER") is { } user && Etcdctl("PASSWORD") is { } password ? $"{user}:{password}" : Etcdctl("USER")),
            AuthorityFile = options.AuthorityFile ?? Etcdctl("CACERT"),
            CertificateFile = options.CertificateFile ?? Etcdctl("CERT"),
            KeyFile = options.KeyFile ?? Etcdctl("KEY"),
        };

        // For etcdctl, a certificate implies TLS at an endpoint without a scheme.
        var impliesTls = (inherited.AuthorityFile ?? inherited.CertificateFile) is not null && !options.Endpoint.Contains("://", StringComparison.Ordinal);
        return impliesTls ? inherited with { Endpoint = $"https://{options.Endpoint}" } : inherited;
    }

    private static async Task<int> Report(string endpoint, Func<string, EndpointOptions> reach, bool asJson, bool listMembers, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(Timeout);
        try
        {
            using var server = await EtcdEndpoint.Connect(reach(endpoint), timeout.Token);
            if (await Fetch(server, timeout.Token) is not { } report)
            {
                return await ReportAnonymously(server, timeout.Token);
            }

            if (asJson)
            {
                Console.WriteLine(report.ToJson());
            }
            else
            {
                if (Console.IsOutputRedirected)
                {
                    // Keeps each member on one line, for scripts.
                    AnsiConsole.Profile.Width = RedirectedWidth;
                }

                AnsiConsole.Write(report.ToTable());
                if (listMembers && await MembersStatus.Of(server, reach, timeout.Token) is { } members)
                {
                    AnsiConsole.Write(members);
                }
            }

            return report.IsHealthy ? 0 : 1;
        }
        catch (RpcException exception) when (exception.StatusCode is StatusCode.Unavailable or StatusCode.Cancelled && !cancellationToken.IsCancellationRequested)
        {
            throw new SettingsException(timeout.IsCancellationRequested
                ? $"{endpoint} does not respond within {Timeout.TotalSeconds} seconds"
                : $"{endpoint} does not respond: {ConnectionFailure.Of(exception)}");
        }
    }

    /// <summary>Returns the server's status, or null if the server requires a user and none was given.</summary>
    private static async Task<StatusReport?> Fetch(EtcdEndpoint server, CancellationToken cancellationToken)
    {
        try
        {
            using var call = server.Maintenance.StatusAsync(new StatusRequest(), [new(ProductVersion.MetadataKey, ProductVersion.Granary)], cancellationToken: cancellationToken);
            var status = await call.ResponseAsync;
            await ProbeRead(server, status, cancellationToken);
            return new StatusReport(server.Address, status, call.GetTrailers().GetValue(ProductVersion.MetadataKey));
        }
        catch (RpcException exception) when (exception.Status.Detail == EtcdError.UserEmpty.Text)
        {
            return null;
        }
    }

    // Without a user, only the gRPC health check is available.
    private static async Task<int> ReportAnonymously(EtcdEndpoint server, CancellationToken cancellationToken)
    {
        var health = await server.Health.CheckAsync(new HealthCheckRequest(), cancellationToken: cancellationToken);
        var isServing = health.Status == HealthCheckResponse.Types.ServingStatus.Serving;
        Console.WriteLine($"{server.Address} {(isServing ? "is serving" : "is not serving")}. Authentication is enabled, so details need --user NAME:PASSWORD");
        return isServing ? 0 : 1;
    }

    /// <summary>Performs a linearizable read, and adds a failure to the errors of the status.</summary>
    private static async Task ProbeRead(EtcdEndpoint server, StatusResponse status, CancellationToken cancellationToken)
    {
        try
        {
            await server.Kv.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("health"), KeysOnly = true }, cancellationToken: cancellationToken);
        }
        catch (RpcException exception) when (exception.StatusCode == StatusCode.PermissionDenied)
        {
            // The server checked the permission, so it serves reads.
        }
        catch (RpcException exception) when (exception.StatusCode != StatusCode.Cancelled)
        {
            status.Errors.Add($"reads fail: {exception.Status.Detail}");
        }
    }
}
