using Granary.Client;
using Granary.Orleans.Server.Deployments;

namespace Granary.Application.Tests.Web;

/// <summary>An application does not start with settings that leave its store more open than they seem to.</summary>
/// <remarks>192.0.2.1 is reserved for examples, so no machine has it, and nothing listens there.</remarks>
public sealed class ExposureTests : WebTest
{
    private const string Secret = "secret=3f9a1c7be25d48f0a6c3917d5be8042fd1a7";
    private const string Certificate = "cert-file=a key-file=b";
    private const string PeerCertificate = "peer-cert-file=a peer-key-file=b";
    private const string Raft = "engine=raft initial-advertise-peer-urls=https://a:1 listen-peer-urls=https://0.0.0.0:1";

    [Theory]
    [InlineData("listen-client-urls=http://127.0.0.2:1,http://[::1]:1,unix://socket", false)]
    [InlineData("listen-metrics-urls=http://0.0.0.0:1", false)]
    [InlineData("listen-client-urls=http://0.0.0.0:1", true)]
    [InlineData("listen-client-urls=http://localhost:1,http://[::]:2", true)]
    [InlineData("listen-client-http-urls=http://192.0.2.1:1", true)]
    [InlineData("listen-peer-urls=http://192.0.2.1:1", true)]
    [InlineData("listen-orleans-url=http://192.0.2.1:1", true)]
    [InlineData($"listen-client-urls=http://0.0.0.0:1 listen-peer-urls=http://192.0.2.1:2 {Secret}", false)]
    [InlineData($"listen-client-urls=http://0.0.0.0:1 {Certificate} {Secret}", true)]
    [InlineData($"listen-client-urls=https://0.0.0.0:1 {Certificate} trusted-ca-file=c", false)]
    [InlineData($"listen-client-urls=https://0.0.0.0:1,http://0.0.0.0:2 {Certificate} trusted-ca-file=c", true)]
    [InlineData($"{Raft} peer-auto-tls=true", true)]
    [InlineData($"{Raft} {PeerCertificate}", true)]
    [InlineData($"{Raft} {PeerCertificate} peer-trusted-ca-file=c", false)]
    [InlineData($"{Raft} {Secret}", false)]
    [InlineData("engine=postgres postgres=Host=db listen-peer-urls=https://192.0.2.1:1 peer-auto-tls=true", false)]
    public void A_port_beyond_loopback_needs_the_secret_or_certificates(string settings, bool isRefused)
    {
        var flags = settings.Split(' ').Select(flag => flag.Split('=', 2)).ToDictionary(flag => flag[0], flag => flag[1]);
        flags["advertise-client-urls"] = "http://a:1";

        Assert.Equal(isRefused, Exposure.Refusal(SettingsSection.Parse(flags)) is not null);
    }

    [Fact]
    public async Task An_open_store_starts_only_on_a_trusted_network()
    {
        const string Open = "Granary:ListenPeerUrls=http://192.0.2.1:2380";

        var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start("Granary:Engine=memory", Open));
        await Start("Granary:Engine=memory", Open, "Granary:TrustedNetwork=true");

        Assert.Contains("Granary:Secret", refused.Message);
        Assert.Contains("Granary:TrustedNetwork", refused.Message);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_port_that_only_a_login_protects_opens_only_with_users()
    {
        string[] open = ["Granary:ListenClientUrls=https://192.0.2.1:2379", "Granary:AutoTls=true"];
        var withoutUsers = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start(open));
        await using var store = TestSupport.Server.NotStarted(Product.Granary);
        var app = await Start($"Granary:ListenClientUrls={store.Address}");
        await AuthSetup.Enable(store, Cancellation);
        await Stop(app);

        var withUsers = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start(open));

        Assert.Contains("etcdctl auth enable", withoutUsers.Message);
        Assert.Contains("cannot listen", withUsers.Message);
    }

    [Theory]
    [InlineData("Production", false)]
    [InlineData("Development", true)]
    public async Task Without_a_client_URL_only_a_developers_store_has_a_client_port(string environment, bool hasPort)
    {
        var app = await Start($"environment={environment}", "Granary:Engine=memory", "Granary:ListenClientUrls=");
        await Cart(app, "a").Add();

        Assert.Equal(hasPort, Log.Messages.Any(message => message.StartsWith("serving client requests", StringComparison.Ordinal)));
        Assert.Equal(hasPort, (await StoreOf(app).Administration.ListMembersAsync(Cancellation)).Single().ClientUrls.Count > 0);
    }

    [Theory]
    [InlineData("Granary:CertFile=a Granary:KeyFile=b", "no client URL uses TLS")]
    [InlineData("Granary:AutoTls=true", "Granary:AutoTls has no effect")]
    [InlineData("Granary:ClientCertAuth=true Granary:TrustedCaFile=c", "https:// in Granary:ListenClientUrls")]
    [InlineData("Granary:PeerAutoTls=true", "no peer URL uses TLS")]
    [InlineData("Granary:ListenPeerUrls=https://127.0.0.1:1 Granary:PeerAutoTls=true Granary:PeerCertAllowedCn=a", "no CA verifies")]
    [InlineData("Granary:ListenClientUrls=https://127.0.0.1:0 Granary:AutoTls=true Granary:ClientCrlFile=a", "no CA verifies")]
    [InlineData($"Granary:{Secret} Granary:PeerAutoTls=true", "the secret replaces")]
    [InlineData($"Granary:{Secret} Granary:TrustedCaFile=c", "the secret replaces")]
    public async Task A_TLS_setting_without_effect_fails_the_start(string settings, string words)
    {
        var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start(settings.Split(' ')));

        Assert.Contains(words, refused.Message);
    }

    [Fact]
    public async Task A_CA_for_an_endpoint_without_TLS_fails_the_start()
    {
        var connection = $"ConnectionStrings:granary={StoreUrl};CaFile={new Authority(ContentRoot, "store").CertificateFile}";

        var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start(connection));

        Assert.Contains("Write https://", refused.Message);
    }
}
