using Granary.Conformance.Tests.Tls;

namespace Granary.Conformance.Tests;

/// <summary>Request headers that grpc-go accepts and that Kestrel rejects by default.</summary>
public sealed class RequestHeaderTests(DefaultPair pair) : ConformanceTest(pair), IClassFixture<DefaultPair>
{
    private static readonly (string Name, string? Value)[][] Accepted =
    [
        .. ((string?[])
        [
            "127.0.0.1:2379", "#initially=[http://127.0.0.1:2379]", "#initially=[127.0.0.1:2379;127.0.0.1:2379]", "/run/etcd/etcd.sock", "run%2Fetcd%2Fetcd.sock",
            "127.0.0.1:2379,127.0.0.1:2379", "http://127.0.0.1:2379", "etcd_0.my_network:2379", "[fe80::1%eth0]:2379", "::1:2379", ":2379", "host:", "user@host", "a b",
            "\u00e4\u00ff", "xn--", "", null,
        ]).Select(static authority => new[] { (":authority", authority) }),
        [(":scheme", "https")],
        [(":scheme", "unix")],
        [(":authority", null), ("host", "/run/etcd/etcd.sock")],
        [("host", "other, than the authority")],
        [("te", null)],
        [("content-type", "application/grpc+proto")],
        [("user-agent", "Latin-1: \u00e4")],
        [("x-empty", "")],
        [.. Enumerable.Range(0, 300).Select(static i => ($"x-{i}", (string?)"v"))],
    ];

    [Fact]
    public async Task Both_servers_serve_them()
    {
        Assert.Empty(await Rejected(Pair.Etcd.Address, authority: null));
        Assert.Empty(await Rejected(Pair.Subject.Address, authority: null));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task They_are_served_over_tls()
    {
        var directory = Directory.CreateTempSubdirectory("granary-tls-");
        var authority = new Authority(directory.FullName, "authority");
        var (server, address) = await Secured.Start(Subject.Product, authority, []);
        await using (server)
        {
            Assert.Empty(await Rejected(address, authority));
        }

        directory.Delete(recursive: true);
    }

    [Fact]
    public async Task A_proxy_can_send_them_all_over_one_connection()
    {
        using var client = await RawHttp2.Connect(Pair.Subject.Address, tls: null, Cancellation);
        foreach (var changes in Accepted.Concat(Accepted))
        {
            Assert.True(await client.IsServed(RawHttp2.RangeHeaders(changes), Cancellation), $"{changes[0]}");
        }
    }

    private static async Task<List<string>> Rejected(string address, Authority? authority)
    {
        var rejected = new List<string>();
        foreach (var changes in Accepted)
        {
            using var client = await RawHttp2.Connect(address, authority is null ? null : Secured.Client(authority, client: null), Cancellation);
            if (!await client.IsServed(RawHttp2.RangeHeaders(changes), Cancellation))
            {
                rejected.Add($"{changes[0]}");
            }
        }

        return rejected;
    }
}
