using Granary.Protos;
using Granary.TestSupport;
using static Granary.TestSupport.Utf8Text;

namespace Granary.Server.Tests.Commands;

/// <summary>The settings and warnings that a platform with many tenants needs, on one member.</summary>
public sealed class StoreTenantCommandTests : StoreCommandTest
{
    [Fact]
    public async Task The_member_list_has_the_advertised_URLs_until_they_are_removed()
    {
        const string Balancer = "https://a.example:443";
        await Cluster.Found(1, Cancellation);
        Expect(0, $"--endpoints {Balancer} ", await Create("a", "--advertise-client-urls", " HTTPS://a.example:443/ ,"));
        Assert.Equal([Balancer], await Advertised());
        Expect(1, "\"https://a.example\" is not a client URL", await Store("set a --advertise-client-urls https://a.example"));
        Assert.Equal([Balancer], await Advertised());
        Expect(0, "endpoints", await Store("set a --advertise-client-urls", ""));
        Assert.Equal([Cluster.AddressOf("a", First)], await Advertised());

        async Task<IEnumerable<string>> Advertised()
        {
            var members = new Protos.Cluster.ClusterClient(Cluster.Connect("a", First));
            return (await members.MemberListAsync(new(), cancellationToken: Cancellation)).Members.Single().ClientURLs;
        }
    }
}
