using System.CommandLine;
using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Grpc.Core;
using Grpc.Health.V1;

namespace Granary.Server.Commands;

/// <summary><c>granary status</c>: reports the health of running servers, in a table for people and as an exit code for scripts.</summary>
internal static class StatusCommand
{
    // For each endpoint. Container runtimes wait about this long for a health check.
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    public static Command Create()
    {
        var servers = new ServerArguments("Servers to check");
        var json = new Option<bool>("--json") { Description = "Print one line of JSON for each endpoint." };
        var command = new Command("status", "Show the health of running servers. The exit code is 0 if each can read and write and has no alarm, and 1 otherwise.")
        {
            json,
        };
        servers.AddTo(command);
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(async () =>
        {
            var targets = servers.Read(parsed);
            var exitCode = 0;
            foreach (var target in targets)
            {
                exitCode = Math.Max(exitCode, await Report(target, parsed.GetValue(json), listMembers: targets.Count == 1, cancellationToken));
            }

            return exitCode;
        }, cancellationToken));
        return command;
    }

    private static async Task<int> Report(EndpointOptions options, bool asJson, bool listMembers, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(Timeout);
        try
        {
            using var server = RemoteServer.Open(options);
            if (await Fetch(server, timeout.Token) is not { } report)
            {
                return await ReportAnonymously(server, asJson, timeout.Token);
            }

            if (asJson)
            {
                Console.WriteLine(report.ToJson());
            }
            else
            {
                report = report with { LeaderName = await NameOf(server, report.Status.Leader, timeout.Token) };
                Reports.Print(report.ToTable());
                if (listMembers && await MembersStatus.Of(server, url => ForMember(options, url), timeout.Token) is { } members)
                {
                    Reports.Print(members);
                }
            }

            return report.IsHealthy ? 0 : 1;
        }
        catch (Exception exception) when (exception is GranaryException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            // An endpoint that fails does not hide the others.
            var error = timeout.IsCancellationRequested || exception is not GranaryException failure ? $"does not respond within {Timeout.TotalSeconds} seconds"
                : failure.StatusCode is StatusCode.Unavailable or StatusCode.Cancelled ? $"does not respond: {ConnectionFailure.Of(failure)}"
                : $"failed: {ConnectionFailure.Of(failure)}";
            Console.Error.WriteLine($"granary: {options.Endpoint} {error}");
            if (asJson)
            {
                Console.WriteLine(StatusReport.BriefJson(options.Endpoint, error));
            }

            return 1;
        }
    }

    // A password or token that was meant for a TLS endpoint is not sent in plaintext to a member that advertises http.
    private static EndpointOptions ForMember(EndpointOptions options, string url) =>
        IsTls(options.Endpoint) && !IsTls(url)
            ? options with { Endpoint = url, User = null, TokenProvider = null }
            : options with { Endpoint = url };

    private static bool IsTls(string endpoint) => endpoint.StartsWith("https://", StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns the server's status, or null if the server requires a user and none was given.</summary>
    private static async Task<StatusReport?> Fetch(RemoteServer server, CancellationToken cancellationToken)
    {
        try
        {
            var report = await StatusReport.Of(server, cancellationToken);
            await ProbeRead(server, report.Status, cancellationToken);
            return report with { Backup = report.GranaryVersion is null ? null : await StatusReport.BackupOf(server, cancellationToken) };
        }
        catch (GranaryException exception) when (exception.Reason == FailureReason.AuthenticationRequired)
        {
            return null;
        }
    }

    /// <summary>Returns a member's name, or null if the server does not report it. That does not make the server unhealthy.</summary>
    private static async Task<string?> NameOf(RemoteServer server, ulong memberId, CancellationToken cancellationToken)
    {
        if (memberId == 0)
        {
            return null;
        }

        try
        {
            var list = await server.Calls.Invoke(UnaryMethods.MemberList, new MemberListRequest(), cancellationToken);
            return list.Members.FirstOrDefault(member => member.ID == memberId)?.Name;
        }
        catch (GranaryException exception) when (exception.StatusCode != StatusCode.Cancelled)
        {
            return null;
        }
    }

    // Without a user, only the gRPC health check is available.
    private static async Task<int> ReportAnonymously(RemoteServer server, bool asJson, CancellationToken cancellationToken)
    {
        var health = await server.Calls.Invoke(
            static async (invoker, options) => await new Health.HealthClient(invoker).CheckAsync(new HealthCheckRequest(), options), cancellationToken);
        var isServing = health.Status == HealthCheckResponse.Types.ServingStatus.Serving;
        Console.WriteLine(asJson
            ? StatusReport.BriefJson(server.Address, isServing ? null : "is not serving")
            : $"{server.Address} {(isServing ? "is serving" : "is not serving")}. Authentication is enabled, so details need --user NAME:PASSWORD");
        return isServing ? 0 : 1;
    }

    /// <summary>Performs a linearizable read, and adds a failure to the errors of the status.</summary>
    private static async Task ProbeRead(RemoteServer server, StatusResponse status, CancellationToken cancellationToken)
    {
        try
        {
            await server.Calls.Invoke(
                UnaryMethods.Range, new RangeRequest { Key = ByteString.CopyFromUtf8("health"), KeysOnly = true }, cancellationToken);
        }
        catch (GranaryException exception) when (exception.StatusCode == StatusCode.PermissionDenied)
        {
            // The server checked the permission, so it serves reads.
        }
        catch (GranaryException exception) when (exception.StatusCode != StatusCode.Cancelled)
        {
            status.Errors.Add($"reads fail: {exception.Message}");
        }
    }
}
