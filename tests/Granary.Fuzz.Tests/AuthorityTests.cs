using System.Text;
using System.Text.RegularExpressions;

namespace Granary.Fuzz.Tests;

/// <summary>Any <c>:authority</c> is served by gRPC, and none but the allowed host passes the host whitelist or the origin check.</summary>
public sealed partial class AuthorityTests : IAsyncLifetime
{
    private static readonly string[] Seeds =
    [
        "good.example", "good.example:2379", "[::1]:2379", "[fe80::1%eth0]:2379", "#initially=[http://good.example:2379]", "/run/etcd.sock", "good.example:1,evil.example:2",
        "good.example@evil.example", "xn--bcher-kva.example", "malformed.invalid",
    ];

    private readonly FuzzedServer _server = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask InitializeAsync() => _server.Start("--host-whitelist=good.example");

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public async Task Authorities()
    {
        using var client = await RawHttp2.Connect(_server.Server.Address, tls: null, Cancellation);
        await FuzzRun.Try(
            "authorities",
            inputs: 300,
            static mutator =>
            {
                var seed = Encoding.ASCII.GetBytes(mutator.Of(Seeds));
                return new FuzzInput(mutator.OneIn(2) ? "http" : "https", mutator.OneIn(10) ? seed : [.. mutator.Mutate(seed).Take(4000)]);
            },
            async input =>
            {
                var authority = Encoding.Latin1.GetString(input.Bytes);
                (string, string?)[] target = [(":authority", authority), (":scheme", input.To)];
                Assert.True(await client.IsServed(RawHttp2.RangeHeaders(target), Cancellation), "gRPC is not served");
                Assert.Equal(
                    authority.Equals("evil.example", StringComparison.OrdinalIgnoreCase),
                    await client.IsServed(RawHttp2.RangeHeaders([.. target, ("origin", "http://evil.example")]), Cancellation));

                var version = await client.Send(
                    RawHttp2.RangeHeaders([.. target, (":method", "GET"), (":path", "/version"), ("content-type", null)]),
                    [],
                    Cancellation);
                Assert.Contains(Allowed().IsMatch(authority) ? "etcdserver" : "--host-whitelist", Encoding.ASCII.GetString(version!), StringComparison.Ordinal);
            });
        await _server.MustBeWell();
    }

    [GeneratedRegex(@"^good\.example(:[0-9]+)?\z", RegexOptions.IgnoreCase)]
    private static partial Regex Allowed();
}
