using Granary.Server;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Application.Tests;

/// <summary>The configuration of a server that runs within another program.</summary>
public sealed class ConfigurationTests : WebTest
{
    [Theory]
    [InlineData("Granary:AuditLog=/missing/audit.log")]
    [InlineData("Granary:AuthToken=jwt,priv-key=/missing/key.pem,sign-method=ES256")]
    public async Task A_member_refuses_an_unusable_file_before_it_has_a_quorum(string setting)
    {
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start([.. NewMembers(3)[0], setting]));

        Assert.Contains("/missing/", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_probes_of_a_server_allow_the_documented_stall()
    {
        await using var host = await GranaryHost.StartAsync(NewRaftServer(), Cancellation);

        var probes = host.Services.GetRequiredService<IOptions<ClusterMembershipOptions>>().Value;

        Assert.InRange((probes.MinProbeTimeout * probes.NumMissedProbesLimit).TotalSeconds, 15, 17);
    }
}
