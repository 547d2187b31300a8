using Granary.Client;
using Granary.Server;
using Granary.TestShop;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Member = Granary.TestSupport.Server;

namespace Granary.Application.Tests;

/// <summary>An application whose store loses its quorum during the silo's start waits, and starts when the quorum returns.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class StartDuringOutageTests : WebTest
{
    private const int BeforeImplicitSubscriptions = ServiceLifecycleStage.ApplicationServices - 2;
    private const int BeforeStreamProviders = ServiceLifecycleStage.ApplicationServices;

    [Fact]
    public async Task A_server_waits_to_record_its_implicit_subscriptions()
    {
        await using var group = new RaftGroup(Product.Granary);
        var (flags, plain) = PrepareMembers(group);
        flags["data-dir"] = Path.Combine(ContentRoot, "data");
        flags["listen-client-urls"] = flags["advertise-client-urls"] = StoreUrl;
        flags["log-level"] = "warn";

        await using var host = await StartWithOutage(plain, BeforeImplicitSubscriptions, addOutage =>
            GranaryHost.StartAsync(flags, silo => addOutage(silo.AddShop()).Services.AddSingleton<ILoggerProvider>(Log), Cancellation));

        await Ship(host.Services.GetRequiredService<IGranaryClient>(), "1");
    }

    [Theory]
    [InlineData(BeforeImplicitSubscriptions)]
    [InlineData(BeforeStreamProviders)]
    public async Task An_application_with_UseGranary_waits(int stage)
    {
        await using var group = new RaftGroup(Product.Granary);
        var (flags, plain) = PrepareMembers(group);
        string[] settings = [.. flags.Select(static flag => $"Granary:{flag.Key}={flag.Value}")];

        var app = await StartWithOutage(plain, stage, addOutage => Start(silo => addOutage(silo.UseGranary()), settings));

        await Ship(app, "1");
        await Stop(app);
    }

    private static (Dictionary<string, string> OwnFlags, Member Plain) PrepareMembers(RaftGroup group)
    {
        var members = group.Prepare(2);
        Dictionary<string, string> flags = new() { ["name"] = members[0].MemberName, ["initial-cluster"] = group.InitialCluster };
        flags["listen-peer-urls"] = flags["initial-advertise-peer-urls"] = members[0].PeerAddress;
        return (flags, members[1]);
    }

    // Kills the other member at a stage of the application's start, and restarts it once a call of that start has timed out.
    private async Task<T> StartWithOutage<T>(Member plain, int stage, Func<Func<ISiloBuilder, ISiloBuilder>, Task<T>> start)
    {
        var waitsBefore = int.MaxValue;
        var plainStart = plain.StartAgain(Cancellation);
        var starting = Task.Run(() => start(silo => silo.AddStartupTask(KillPlain, stage)), Cancellation);
        await Eventually.Holds(
            "the start waits or ends", () => Task.FromResult(starting.IsCompleted || Waits() > waitsBefore), Extended, Cancellation);
        Assert.False(starting.IsCompleted, $"The start has ended. {starting.Exception}");

        await plain.StartAgain(Cancellation);
        return await starting;

        int Waits() => Log.CountOf("The silo waits for its store");

        async Task KillPlain(IServiceProvider services, CancellationToken cancellationToken)
        {
            await plainStart;
            await plain.Kill(Cancellation);
            waitsBefore = Waits();
        }
    }
}
