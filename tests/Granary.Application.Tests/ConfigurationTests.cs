using System.Net;
using Granary.Client;
using Granary.Orleans;
using Granary.Server;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Application.Tests;

/// <summary>Configuration that does not suit an embedded server is named.</summary>
public sealed class ConfigurationTests : EmbeddedTest
{
    private static readonly Dictionary<string, Action<ISiloBuilder>> Leftovers = new()
    {
        ["UseGranaryClustering"] = static silo => silo.UseGranaryClustering(),
        ["UseLocalhostClustering"] = static silo => silo.UseLocalhostClustering(LoopbackPorts.Take(), LoopbackPorts.Take()),
        ["ConfigureEndpoints"] = static silo => silo.ConfigureEndpoints(IPAddress.Loopback, LoopbackPorts.Take(), LoopbackPorts.Take()),
    };

    [Theory]
    [InlineData("UseGranaryClustering")]
    [InlineData("UseLocalhostClustering")]
    [InlineData("ConfigureEndpoints")]
    public async Task A_member_refuses_a_call_that_would_separate_it_from_the_others_before_it_has_a_quorum(string call)
    {
        var starting = Start(NewMembers(3)[0], Leftovers[call]).WaitAsync(Generous, Cancellation);

        var refusal = await Assert.ThrowsAsync<InvalidOperationException>(() => starting);
        Assert.StartsWith($"remove {call}()", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("audit-log", "/missing/audit.log")]
    [InlineData("auth-token", "jwt,priv-key=/missing/key.pem,sign-method=ES256")]
    public async Task A_member_refuses_an_unusable_file_before_it_has_a_quorum(string flag, string value)
    {
        var member = NewMembers(3)[0];
        member[flag] = value;

        var refusal = await Assert.ThrowsAsync<InvalidOperationException>(() => Start(member).WaitAsync(Generous, Cancellation));

        Assert.Contains("/missing/", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("UseLocalhostClustering")]
    [InlineData("ConfigureEndpoints")]
    public async Task A_single_server_works_with_such_a_call_and_warns_but_does_not_grow(string call)
    {
        var host = await Start(NewServer(), Leftovers[call]);

        Assert.Equal(1, await Cart(host, "cart").Add());
        Assert.Equal(1, Log.CountOf(call));
        var growth = StoreOf(host).Administration.AddMemberAsync(["http://127.0.0.1:1"], cancellationToken: Cancellation);
        Assert.Contains(call, (await Assert.ThrowsAsync<GranaryException>(() => growth)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_in_process_client_names_its_replacement_in_an_ordinary_silo()
    {
        using var host = Host.CreateEmptyApplicationBuilder(null).UseOrleans(static silo => silo.AddGranaryClient()).Build();

        var refusal = Assert.Throws<InvalidOperationException>(host.Services.GetRequiredService<IGranaryClient>);

        Assert.Contains("services.AddGranaryClient(", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Volatile_subscriptions_and_unbounded_history_are_reported_until_they_are_configured()
    {
        var configured = NewServer("configured");
        configured["auto-compaction-retention"] = "1h";
        await Start(configured, static silo => silo.AddMemoryStreams("prices").AddGranaryGrainStorage("PubSubStore"));
        Assert.Equal((0, 0), Warnings());

        await Start(NewServer(), static silo => silo.AddMemoryStreams("prices"));
        Assert.Equal((1, 1), Warnings());

        (int, int) Warnings() => (Log.CountOf("'prices' keeps its subscriptions"), Log.CountOf("--auto-compaction-retention"));
    }

    [Fact]
    public async Task Probes_allow_the_documented_stall_unless_the_application_shortens_them()
    {
        var standard = ProbesOf(await Start(NewServer()));
        Assert.InRange((standard.MinProbeTimeout * standard.NumMissedProbesLimit).TotalSeconds, 15, 17);

        var shortened = await Start(NewServer("shortened"), static silo => silo.Configure<ClusterMembershipOptions>(
            static membership => membership.ProbeTimeout = TimeSpan.FromSeconds(1)));
        Assert.Equal(TimeSpan.FromSeconds(0.5), ProbesOf(shortened).MinProbeTimeout);

        static ClusterMembershipOptions ProbesOf(GranaryHost host) =>
            host.Services.GetRequiredService<IOptions<ClusterMembershipOptions>>().Value;
    }
}
