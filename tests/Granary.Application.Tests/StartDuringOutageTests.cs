using Granary.Client;
using Granary.Orleans;
using Granary.Orleans.Server.Stores;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Member = Granary.TestSupport.Server;

namespace Granary.Application.Tests;

/// <summary>An application whose store loses its quorum during the silo's start waits, and starts when the quorum returns.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class StartDuringOutageTests : WebTest
{
    private const int BeforeImplicitSubscriptions = ServiceLifecycleStage.ApplicationServices - 2;
    private const int BeforeStreamProviders = ServiceLifecycleStage.ApplicationServices;

    private readonly TaskCompletionSource<IServiceProvider> _outage = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Dictionary<string, string> _flags = [];
    private Member _plain = null!;
    private Task _plainStart = null!;
    private int _earlierWaits;

    // A start includes two starts of a process, and two elections.
    protected override TimeSpan StartTimeout => Extended;

    private int Waits => Log.CountOf("The silo waits for its store");

    [Theory]
    [InlineData(BeforeImplicitSubscriptions)]
    [InlineData(BeforeStreamProviders)]
    public async Task An_application_with_UseGranary_waits(int stage)
    {
        await using var group = StartPlainMember();
        var starting = StartApplication(stage);
        await AwaitWaiting(starting);

        await _plain.StartAgain(Cancellation);

        var app = await starting;
        await Ship(app, "1");
        await Stop(app);
    }

    [Theory]
    [InlineData(BeforeImplicitSubscriptions)]
    [InlineData(BeforeStreamProviders)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_stop_of_the_application_ends_the_wait(int stage)
    {
        await using var group = StartPlainMember();
        var starting = StartApplication(stage);
        var services = await AwaitWaiting(starting);

        services.GetRequiredService<IHostApplicationLifetime>().StopApplication();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => starting);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_wait_does_not_keep_an_ending_server_open()
    {
        await using var group = StartPlainMember();
        var starting = StartApplication(BeforeImplicitSubscriptions);
        var services = await AwaitWaiting(starting);

        await services.GetRequiredService<ApplicationStore>().Server!.DisposeAsync();

        await Assert.ThrowsAsync<ObjectDisposedException>(() => starting);
    }

    [Fact]
    public async Task Queue_streams_wait_no_longer_than_Orleans_waits_for_the_membership_table()
    {
        await Assert.ThrowsAsync<GranaryException>(() => Start(silo =>
        {
            silo.UseLocalhostClustering(LoopbackPorts.Take(), gatewayPort: 0);
            silo.AddMemoryGrainStorage("PubSubStore").AddGranaryQueueStreams("queues");
            silo.Services.PostConfigure<GrainTypeOptions>(static types => types.Classes.RemoveWhere(IsImplicitSubscriber));
            silo.Configure<ClusterMembershipOptions>(static membership => membership.MaxJoinAttemptTime = TimeSpan.FromSeconds(2));
            silo.Services.AddHealthChecks();
            silo.Services.AddGranaryClient(client =>
            {
                client.Endpoints.Add(StoreUrl);
                client.CallTimeout = TimeSpan.FromMilliseconds(200);
            });
        }));

        static bool IsImplicitSubscriber(Type type) => type.IsDefined(typeof(ImplicitStreamSubscriptionAttribute), inherit: true);
    }

    // The application is the other one of two members.
    private RaftGroup StartPlainMember()
    {
        var group = new RaftGroup(Product.Granary);
        var members = group.Prepare(2);
        _flags["name"] = members[0].MemberName;
        _flags["initial-cluster"] = group.InitialCluster;
        _flags["listen-peer-urls"] = _flags["initial-advertise-peer-urls"] = members[0].PeerAddress;
        _plain = members[1];
        _plainStart = _plain.StartAgain(Cancellation);
        return group;
    }

    private Task<WebApplication> StartApplication(int stageOfOutage)
    {
        return Start(Configure, [.. _flags.Select(static flag => $"Granary:{flag.Key}={flag.Value}")]);

        void Configure(ISiloBuilder silo)
        {
            silo.UseGranary().AddStartupTask(KillPlainMember, stageOfOutage);

            // The steps of one stage run concurrently, and by default no stage lies between the two steps.
            silo.Services.Configure<StreamLifecycleOptions>(
                GranaryQueueStreams.ProviderName, static streams => streams.InitStage = BeforeStreamProviders + 1);
        }
    }

    private async Task KillPlainMember(IServiceProvider services, CancellationToken cancellationToken)
    {
        await _plainStart;
        await _plain.Kill(Cancellation);
        _earlierWaits = Waits;
        _outage.SetResult(services);
    }

    // Returns the application's services once a call of its start has timed out.
    private async Task<IServiceProvider> AwaitWaiting(Task starting)
    {
        await Eventually.Holds("it waits or ends", () => Task.FromResult(starting.IsCompleted || IsWaiting()), Extended, Cancellation);
        Assert.False(starting.IsCompleted, $"The start has ended. {starting.Exception}");
        return await _outage.Task;

        bool IsWaiting() => _outage.Task.IsCompleted && Waits > _earlierWaits;
    }
}
