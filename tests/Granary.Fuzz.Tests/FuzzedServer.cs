using Google.Protobuf;
using Granary.Protos.Admin;
using Grpc.Core;
using Grpc.Net.Client;

namespace Granary.Fuzz.Tests;

/// <summary>A server in its own process.</summary>
public sealed class FuzzedServer : IAsyncLifetime
{
    // The timeout for operations that take milliseconds. Only a hung server reaches it.
    public static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    private static readonly ByteString Key = ByteString.CopyFromUtf8("well");

    private GrpcChannel? _reached;
    private long _asked;

    public TestSupport.Server Server { get; private set; } = null!;

    private GrpcChannel Channel => _reached ?? Server.Channel;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask InitializeAsync() => Start();

    public async ValueTask Start(params string[] flags) =>
        Server = await TestSupport.Server.Start(Product.Granary, Cancellation, ["--engine=memory", "--bcrypt-cost=4", .. flags]);

    /// <summary>Connects to the server at an address other than its default one.</summary>
    public void Reach(string address) => _reached = Channels.To(address);

    public async ValueTask DisposeAsync()
    {
        _reached?.Dispose();
        await Server.DisposeAsync();
    }

    /// <summary>Checks that the server is running, serves puts and gets normally, and has logged no internal error.</summary>
    /// <param name="removesQuotas">Whether the fuzzer makes calls that can set a quota.</param>
    public async Task MustBeWell(bool removesQuotas = false)
    {
        Assert.True(Server.IsRunning, $"the server has ended. Its log:\n{Server.Log}");
        var maintenance = new Maintenance.MaintenanceClient(Channel);
        foreach (var alarm in (AlarmType[])[AlarmType.Nospace, AlarmType.Corrupt])
        {
            await Disarm(maintenance, alarm);
        }

        if (removesQuotas)
        {
            await RemoveQuotas();
        }

        var kv = new KV.KVClient(Channel);
        var value = ByteString.CopyFromUtf8($"{++_asked}");
        var put = await kv.PutAsync(new PutRequest { Key = Key, Value = value }, Options());
        var pair = Assert.Single((await kv.RangeAsync(new RangeRequest { Key = Key }, Options())).Kvs);
        Assert.Equal((value, put.Header.Revision), (pair.Value, pair.ModRevision));

        // An unhandled exception is logged with its stack trace.
        var faults = Server.Log.Split('\n').Where(static line => line.Contains("unexpectedly", StringComparison.Ordinal) || line.Contains("   at ", StringComparison.Ordinal)).ToList();
        Assert.True(faults.Count == 0, $"faults are in its log:\n{string.Join('\n', faults)}");
    }

    private static CallOptions Options() => new(deadline: DateTime.UtcNow + Deadline, cancellationToken: Cancellation);

    // A fuzzed call may have set a quota that covers the key of the check.
    private async Task RemoveQuotas()
    {
        var admin = new KeyspaceAdmin.KeyspaceAdminClient(Channel);
        var list = await admin.LimitListAsync(new LimitListRequest(), Options());
        foreach (var limit in list.Limits.Select(static status => status.Limit).Where(static limit => limit.HasPrefix))
        {
            await admin.LimitRemoveAsync(new LimitRemoveRequest { Prefix = limit.Prefix }, Options());
        }
    }

    // A fuzzed call may have raised an alarm, with any member ID.
    private static async Task Disarm(Maintenance.MaintenanceClient maintenance, AlarmType alarm)
    {
        var list = await maintenance.AlarmAsync(new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Get, Alarm = alarm }, Options());
        foreach (var raised in list.Alarms)
        {
            await maintenance.AlarmAsync(
                new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Deactivate, Alarm = raised.Alarm, MemberID = raised.MemberID }, Options());
        }
    }
}
