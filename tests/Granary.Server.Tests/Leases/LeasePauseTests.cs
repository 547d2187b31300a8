using System.Diagnostics;
using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Server.Tests.Leases;

/// <summary>Leases do not age while the server's process is paused.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class LeasePauseTests
{
    private const int TtlSeconds = 5;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_renewed_lease_survives_a_pause_longer_than_its_TTL_and_an_abandoned_one_expires()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation);
        var leases = new Lease.LeaseClient(server.Channel);
        var kv = new KV.KVClient(server.Channel);
        foreach (var id in (long[])[1, 2])
        {
            await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = TtlSeconds }, cancellationToken: Cancellation);
            await kv.PutAsync(new PutRequest { Key = Key(id), Lease = id }, cancellationToken: Cancellation);
        }

        using var ended = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var alive = KeepAlive(leases, 1, ended.Token);
        try
        {
            var stopped = Stopwatch.GetTimestamp();
            Signals.Send(server.ProcessId, Signals.StandStill);
            await Eventually.Holds(
                "the pause is longer than the leases' time",
                () => Task.FromResult(Stopwatch.GetElapsedTime(stopped) > TimeSpan.FromSeconds(TtlSeconds + 3)), Generous, Cancellation);
            Signals.Send(server.ProcessId, Signals.Continue);
            var resumed = Stopwatch.GetTimestamp();

            // A lease that is not renewed keeps its remaining TTL, and expires after it.
            var atOnce = (await leases.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = 2 }, cancellationToken: Cancellation)).TTL;
            Assert.True(atOnce >= 1 || Stopwatch.GetElapsedTime(resumed) > TimeSpan.FromSeconds(2), $"{atOnce} s were left");
            await Eventually.Holds(
                "the lease that nobody renews ends",
                async () => (await kv.RangeAsync(new RangeRequest { Key = Key(2) }, cancellationToken: Cancellation)).Count == 0,
                Generous,
                Cancellation);
            await Eventually.Holds(
                "the other one would have ended by now",
                () => Task.FromResult(Stopwatch.GetElapsedTime(resumed) > TimeSpan.FromSeconds(TtlSeconds + 1)), Generous, Cancellation);
            Assert.Equal(1, (await kv.RangeAsync(new RangeRequest { Key = Key(1) }, cancellationToken: Cancellation)).Count);
            Assert.Contains("was paused", server.Log, StringComparison.Ordinal);
        }
        finally
        {
            await ended.CancelAsync();
            await alive;
        }

        await Eventually.Holds(
            "the lease ends once nobody renews it",
            async () => (await kv.RangeAsync(new RangeRequest { Key = Key(1) }, cancellationToken: Cancellation)).Count == 0,
            Generous,
            Cancellation);
    }

    /// <summary>Renews as clients do, a third of the TTL after the last response. Waits for each response without a timeout.</summary>
    private static async Task KeepAlive(Lease.LeaseClient leases, long id, CancellationToken cancellationToken)
    {
        try
        {
            using var call = leases.LeaseKeepAlive(cancellationToken: cancellationToken);
            while (true)
            {
                await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id }, cancellationToken);
                Assert.True(await call.ResponseStream.MoveNext(cancellationToken));
                Assert.Equal(TtlSeconds, call.ResponseStream.Current.TTL);
                await Task.Delay(TimeSpan.FromSeconds(TtlSeconds / 3.0), cancellationToken);
            }
        }
        catch (Exception exception) when (cancellationToken.IsCancellationRequested && exception is RpcException or OperationCanceledException)
        {
        }
    }

    private static ByteString Key(long id) => ByteString.CopyFromUtf8($"lease/{id}");
}
