using Google.Protobuf;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Settings;
using Granary.TestSupport;
using Grpc.Core;
using Grpc.Health.V1;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Granary.Server.Tests.Observability;

/// <summary>Every health endpoint reports each state consistently.</summary>
public sealed class HealthTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_running_server_is_healthy_on_every_endpoint()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        await MustSay(server, ready: null, health: null, status: null);
    }

    [Fact]
    public async Task An_unreachable_server_is_unhealthy()
    {
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        await Assert.ThrowsAsync<HttpRequestException>(() => PlainHttp.Get(address + "/readyz", Cancellation));
        var status = await Tool.Granary(Cancellation, "status", "--endpoint", address);
        Assert.Equal(1, status.ExitCode);
        Assert.Contains("does not respond", status.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_store_at_its_quota_is_ready_but_unhealthy()
    {
        await using var server = await InProcessServer.Start(Cancellation, options => options with { QuotaBackendBytes = 1 << 20 });
        await Assert.ThrowsAsync<RpcException>(async () =>
        {
            for (var i = 0; i < 100; i++)
            {
                await server.Kv.PutAsync(
                    new PutRequest { Key = ByteString.CopyFromUtf8($"{i}"), Value = ByteString.CopyFrom(new byte[100_000]) },
                    cancellationToken: Cancellation);
            }
        });
        await MustSay(server, ready: null, health: "ALARM NOSPACE", status: "NOSPACE");
    }

    [Fact]
    public async Task A_corrupt_store_is_neither_ready_nor_healthy()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        await new Maintenance.MaintenanceClient(server.Channel).AlarmAsync(
            new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, MemberID = server.Replica.State.MemberId, Alarm = AlarmType.Corrupt },
            cancellationToken: Cancellation);
        await MustSay(server, ready: "data_corruption", health: "ALARM CORRUPT", status: "CORRUPT");
    }

    [Fact]
    public async Task A_server_with_a_failed_log_is_neither_ready_nor_healthy()
    {
        await using var server = await InProcessServer.Start(Cancellation, static options => options with { Engine = Engine.Embedded });
        Array.ForEach(Directory.GetFiles(Path.Combine(server.DataDirectory, "log"), "*.segment"), static segment =>
        {
            using var file = File.Open(segment, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
            file.SetLength(1 << 20);
        });
        await Assert.ThrowsAsync<RpcException>(
            async () => await server.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("a") }, cancellationToken: Cancellation));
        await server.Services.GetRequiredService<ICommitLog>().Failed.WaitAsync(Cancellation);
        await MustSay(server, ready: "linearizable_read", health: "RAFT NO LEADER", status: "was truncated");
    }

    [Fact]
    public async Task A_stopping_server_is_neither_ready_nor_healthy()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        server.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
        await MustSay(server, ready: "linearizable_read", health: "RAFT NO LEADER", status: "server stopped");
    }

    /// <param name="server">The server to check.</param>
    /// <param name="ready">The check of /readyz that fails, or null.</param>
    /// <param name="health">The reason of /health, or null.</param>
    /// <param name="status">Part of the problem that granary status reports, or null.</param>
    private static async Task MustSay(InProcessServer server, string? ready, string? health, string? status)
    {
        Assert.Equal("ok\n", await Get("/livez"));
        var readiness = await Get("/readyz");
        Assert.True(ready is null ? readiness == "ok\n" : readiness.Contains($"[-]{ready} failed", StringComparison.Ordinal), readiness);

        var grpc = await new Grpc.Health.V1.Health.HealthClient(server.Channel)
            .CheckAsync(new HealthCheckRequest(), cancellationToken: Cancellation);
        Assert.Equal(ready is null ? HealthCheckResponse.Types.ServingStatus.Serving : HealthCheckResponse.Types.ServingStatus.NotServing, grpc.Status);

        Assert.Equal(health is null ? """{"health":"true","reason":""}""" : $$"""{"health":"false","reason":"{{health}}"}""" + "\n", await Get("/health"));

        var told = await Tool.Granary(Cancellation, "status", "--endpoint", server.Address, "--json");
        Assert.True(told.ExitCode == (status is null ? 0 : 1), told.All);
        Assert.Contains(status ?? "\"healthy\":true", told.Output, StringComparison.Ordinal);

        Task<string> Get(string path) => PlainHttp.Get(server.Address + path, Cancellation);
    }
}
