using System.Net;
using System.Net.Sockets;
using Granary.Client;
using Microsoft.Extensions.ApiDescription.Tool.Commands;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.Application.Tests.Web;

/// <summary>Applications and tools that start side by side, or are stopped early, do not disturb each other.</summary>
public sealed class DeveloperMachineTests : WebTest
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_tool_that_starts_the_host_uses_neither_the_data_nor_the_ports_of_the_application(bool hasConnectionString)
    {
        var siloPort = LoopbackPorts.Take();
        var app = await Start($"Orleans:Endpoints:SiloPort={siloPort}");
        await Cart(app, "a").Add();

        var tool = await Start(
            static silo => silo.UseGranary().Services.AddSingleton<DocumentTool>(),
            $"Orleans:Endpoints:SiloPort={siloPort}",
            hasConnectionString ? $"ConnectionStrings:granary={StoreUrl}" : "Granary:Engine=embedded");

        Assert.Equal(0, await Cart(tool, "a").Count());
        Assert.NotEqual(siloPort, tool.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress.Endpoint.Port);
    }

    [Fact]
    public async Task Two_applications_without_settings_start_together()
    {
        using var first = Build(static _ => { }, "Granary:DataDir=first");
        using var second = Build(static _ => { }, "Granary:DataDir=second");

        // Both have chosen their ports before either listens.
        Array.ForEach([first, second], static host => host.Services.GetRequiredService<IGranaryClient>());
        await Task.WhenAll(first.StartAsync(Cancellation), second.StartAsync(Cancellation));

        Assert.Equal((1, 1), (await Cart(first, "a").Add(), await Cart(second, "a").Add()));
        await Task.WhenAll(first.StopAsync(Cancellation), second.StopAsync(Cancellation));
    }

    [Fact]
    public async Task The_ports_of_a_silo_are_not_free_at_any_stage_of_its_start()
    {
        List<string> free = [];
        int[] stages = [ServiceLifecycleStage.First + 1, ServiceLifecycleStage.RuntimeServices, ServiceLifecycleStage.Last];
        using var host = Build(silo => Array.ForEach(stages, stage => silo.AddStartupTask(Probe, stage)), "Granary:Engine=memory");

        await host.StartAsync(Cancellation);

        await host.StopAsync(Cancellation);
        Assert.Empty(free);

        Task Probe(IServiceProvider services, CancellationToken cancellationToken)
        {
            var silo = services.GetRequiredService<ILocalSiloDetails>();
            free.AddRange(new[] { silo.SiloAddress.Endpoint, silo.GatewayAddress.Endpoint }.Where(IsFree).Select(static one => $"{one}"));
            return Task.CompletedTask;
        }
    }

    [Fact]
    public async Task A_stop_while_the_store_waits_for_a_quorum_ends_the_run_normally()
    {
        var peers = Enumerable.Range(0, 3).Select(static _ => $"http://127.0.0.1:{LoopbackPorts.Take()}").ToList();
        var host = Build(
            static _ => { }, "Granary:Name=a", $"Granary:ListenPeerUrls={peers[0]}", $"Granary:ListenClientUrls={StoreUrl}",
            $"Granary:InitialCluster=a={peers[0]},b={peers[1]},c={peers[2]}");
        var running = host.RunAsync(Cancellation);
        var data = Path.Combine(ContentRoot, ".granary", "a", "store");
        await Eventually.Holds("the store opens", () => Task.FromResult(Directory.Exists(data)), Generous, Cancellation);

        host.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();

        await running.WaitAsync(Generous, Cancellation);
        Assert.Equal(1, Log.CountOf("asked to stop before it had started"));
    }

    [Theory]
    [InlineData(ServiceLifecycleStage.RuntimeServices)]
    [InlineData(ServiceLifecycleStage.Active)]
    public async Task A_stop_while_the_silo_starts_ends_the_run_normally(int stage)
    {
        var host = Build(silo => silo.AddStartupTask(StopAndWait, stage), $"Granary:ListenClientUrls={StoreUrl}");

        await host.RunAsync(Cancellation).WaitAsync(Generous, Cancellation);

        Assert.Equal(1, await Cart(await Start(), "a").Add());

        static Task StopAndWait(IServiceProvider services, CancellationToken cancellationToken)
        {
            services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
            return Task.Delay(Timeout.Infinite, cancellationToken);
        }
    }

    [Fact]
    public async Task Only_the_first_call_of_a_method_may_be_slow_without_a_warning()
    {
        var store = StoreOf(await Start("Granary:Engine=memory", "Granary:WarningUnaryRequestDuration=1ns"));

        // The warnings of the start may have used up the log's rate.
        await Eventually.Holds("a later call is warned of", () => IsWarnedOf("Status", store.GetStatusAsync()), Generous, Cancellation);

        Assert.False(await IsWarnedOf("MemberList", store.Administration.ListMembersAsync(Cancellation)));

        async Task<bool> IsWarnedOf(string method, Task call)
        {
            await call;
            return Log.CountOf($"/{method} from a local client took") > 0;
        }
    }

    private static bool IsFree(IPEndPoint endpoint)
    {
        using var listener = new TcpListener(endpoint);
        return Record.Exception(listener.Start) is null;
    }

    private IHost Build(Action<ISiloBuilder> configure, params string[] settings)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new() { Args = settings, ContentRootPath = ContentRoot });
        builder.Logging.AddProvider(Log);
        return builder.UseOrleans(silo => configure(silo.UseGranary())).Build();
    }
}
