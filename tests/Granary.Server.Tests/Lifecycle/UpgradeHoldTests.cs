using Google.Protobuf;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.Settings;
using Granary.Storage.Replicas.Records;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Server.Tests.Lifecycle;

/// <summary>A single server that holds an upgrade refuses what would change its formats, and says why.</summary>
public sealed class UpgradeHoldTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_held_server_shows_the_hold_and_refuses_a_limit_and_a_second_member()
    {
        await using var server = await InProcessServer.Start(
            Cancellation, static options => options with { Engine = Engine.Embedded, HoldsUpgrade = true });
        var limit = new LimitSetRequest { Limit = new Limit { Prefix = ByteString.CopyFromUtf8("a"), MaxKeys = 1 } };
        var member = new MemberAddRequest { PeerURLs = { $"http://127.0.0.1:{LoopbackPorts.Take()}" } };

        await AssertHeld(new KeyspaceAdmin.KeyspaceAdminClient(server.Channel).LimitSetAsync(limit, cancellationToken: Cancellation));
        await AssertHeld(new Protos.Cluster.ClusterClient(server.Channel).MemberAddAsync(member, cancellationToken: Cancellation));

        Assert.Equal(StoreFormat.Current, server.Replica.State.Format);
        var status = await Tool.Granary(Cancellation, "status", "--endpoint", server.Address);
        Assert.Equal(0, status.ExitCode);
        Assert.Contains("held by --hold-upgrade", status.Output, StringComparison.Ordinal);
    }

    private static async Task AssertHeld<T>(AsyncUnaryCall<T> call)
    {
        var refusal = await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync);
        Assert.Equal(StatusCode.FailedPrecondition, refusal.StatusCode);
        Assert.Contains("--hold-upgrade", refusal.Status.Detail, StringComparison.Ordinal);
    }
}
