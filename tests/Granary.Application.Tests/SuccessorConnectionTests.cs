using System.Net;
using Granary.Server;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Application.Tests;

/// <summary>The death of a silo does not close a connection that was opened for it, and has reached another silo.</summary>
public sealed class SuccessorConnectionTests : WebTest
{
    private static readonly Type ManagerType = Type.GetType("Orleans.Runtime.Messaging.ConnectionManager, Orleans.Core", true)!;

    [Fact]
    public async Task An_application_with_UseGranary_keeps_the_connection()
    {
        var app = await Start();

        Assert.True(await OutlivesDeath(app.Services));
    }

    [Fact]
    public async Task A_server_keeps_the_connection()
    {
        await using var host = await GranaryHost.StartAsync(NewRaftServer(), Cancellation);

        // A server also closes a connection that is silent for five seconds, which this one is. A slow attempt therefore proves nothing.
        // This shows only that a server has the mechanism. The test above checks the mechanism itself, in a single attempt.
        await Eventually.Holds("a connection outlives the death", () => OutlivesDeath(host.Services), Generous, Cancellation);
    }

    // The silo plays the successor itself: the dialed silo's port leads to its own.
    private static async Task<bool> OutlivesDeath(IServiceProvider services)
    {
        var manager = services.GetRequiredService(ManagerType);
        var successor = services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        await using var port = TcpProxy.To(successor.Endpoint.Port);
        var crashed = SiloAddress.New(IPAddress.Loopback, port.Port, successor.Generation);
        var connecting = (Task)Call(Call(manager, "GetConnection", crashed), "AsTask");
        await connecting.WaitAsync(Generous, Cancellation);
        var connection = Call(connecting, "get_Result");

        await DeclareDead(crashed, services);

        await Eventually.Holds("Orleans forgets the dead silo", IsForgotten, Generous, Cancellation);
        return (bool)Call(connection, "get_IsValid");

        Task<bool> IsForgotten() => Task.FromResult(!((List<SiloAddress>)Call(manager, "GetConnectedAddresses")).Contains(crashed));
    }

    private static async Task DeclareDead(SiloAddress silo, IServiceProvider services)
    {
        var table = services.GetRequiredService<IMembershipTable>();
        var row = new MembershipEntry { SiloAddress = silo, Status = SiloStatus.Dead, HostName = "crashed", SiloName = "crashed" };
        row.StartTime = row.IAmAliveTime = DateTime.UtcNow;
        var version = (await table.ReadAllAsync(Cancellation)).Version.Next();
        Assert.True(await table.InsertRowAsync(row, version, Cancellation));
        await services.GetRequiredService<IClusterMembershipService>().Refresh(new MembershipVersion(version.Version), Cancellation);
    }

    private static object Call(object target, string method, params object[] arguments) =>
        target.GetType().GetMethod(method)!.Invoke(target, arguments)!;
}
