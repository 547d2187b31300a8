using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;

namespace Granary.Server.Tests.Observability;

/// <summary>What the log and the metrics report of a running server.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class LogContentTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Slow_requests_are_logged_at_a_limited_rate()
    {
        await using var server = await TestSupport.Server.Start(
            Product.Granary, Cancellation, "--warning-apply-duration=1ns", "--experimental-warning-unary-request-duration=1ns");
        await Eventually.Holds(
            "messages are suppressed",
            async () =>
            {
                // The polls alone are too rare to exceed ten messages a second.
                var (kv, put) = (new KV.KVClient(server.Channel), new PutRequest { Key = Bytes("a") });
                await Task.WhenAll(Enumerable.Range(0, 30).Select(_ => kv.PutAsync(put, cancellationToken: Cancellation).ResponseAsync));
                return server.Log.Contains("similar messages were suppressed", StringComparison.Ordinal);
            },
            Generous,
            Cancellation);
        Assert.Contains("apply request took too long", server.Log, StringComparison.Ordinal);
        Assert.Contains("request took too long: /etcdserverpb.KV/Put from 127.0.0.1:", server.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_debug_level_raises_no_false_alarm()
    {
        await using var server = await TestSupport.Server.Start(
            Product.Granary, Cancellation, "--log-level=debug", "--warning-apply-duration=1m", "--warning-unary-request-duration=1m");
        using (var watch = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation))
        {
            await watch.RequestStream.WriteAsync(
                new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("a") } }, Cancellation);
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
        }

        await server.Stop(Cancellation);
        Assert.Contains("Orleans", server.Log, StringComparison.Ordinal);
        Assert.DoesNotMatch(" (warn|fail|crit): |Exception:", server.Log);
    }

    [Fact]
    public async Task Alarms_are_a_gauge_by_member_and_type()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation);
        foreach (var (action, value) in new[] { (AlarmRequest.Types.AlarmAction.Activate, 1), (AlarmRequest.Types.AlarmAction.Deactivate, 0) })
        {
            await new Maintenance.MaintenanceClient(server.Channel).AlarmAsync(
                new AlarmRequest { Action = action, Alarm = AlarmType.Nospace, MemberID = 0xab }, cancellationToken: Cancellation);
            var sample = $"etcd_debugging_server_alarms{{alarm_type=\"NOSPACE\",server_id=\"ab\"}} {value}";
            await Eventually.Holds(
                sample,
                async () => (await PlainHttp.Get($"{server.Address}/metrics", Cancellation)).Contains(sample, StringComparison.Ordinal),
                Generous,
                Cancellation);
        }
    }
}
