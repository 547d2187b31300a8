namespace Granary.Integration.Tests.Helm;

/// <summary>The chart renders no port that admits strangers, unless the network is declared trusted.</summary>
[Needs(Need.Helm)]
public sealed class ChartSecurityTests : IntegrationTest
{
    private const string Secret = "clusterSecret: {existingSecret: shared}\n";
    private const string Users = "auth: {enabled: true, existingSecret: root}\n";
    private const string Postgres = "engine: postgres\npostgres: {existingSecret: db}\n";
    private const string Server = "tls: {client: {existingSecret: server}}\n";
    private const string Mutual = "tls: {client: {existingSecret: server, clientCertAuth: true}}\n";
    private const string Trusted = "trustedNetwork: true\n";

    [Theory]
    [InlineData(Secret)]
    [InlineData(Secret + Users + "readReplicas: {count: 1}\nstores: {a: {port: 12379, allowClients: ['*']}}")]
    [InlineData(Secret + "networkPolicy: {enabled: false}\nservice: {extraHostNames: [store.test, 'fd00::1']}")]
    [InlineData(Secret + Mutual + "extraArgs: [--client-crl-file=/crl]")]
    [InlineData(Secret + Server + Users + "stores: {a: {port: 12379, rootPassword: {existingSecret: a}}}")]
    [InlineData(Postgres + Secret)]
    [InlineData(Postgres + Mutual)]
    [InlineData(Users + "tls: {client: {existingSecret: server}, peer: {existingSecret: peer}}\nreadReplicas: {count: 1}")]
    [InlineData(Mutual + "extraArgs: [--peer-cert-file=/a, --peer-key-file=/b, --peer-trusted-ca-file=/c]")]
    public async Task A_closed_release_renders_the_same_each_time(string values)
    {
        var run = await Render(values);
        Assert.True(run.ExitCode == 0, run.All);
        Assert.Equal(run, await Render(values));
    }

    [Theory]
    [InlineData("", "the peer port", "clusterSecret.existingSecret")]
    [InlineData("clusterSecret: null", "the peer port", "clusterSecret.existingSecret")]
    [InlineData(Mutual, "the peer port", "tls.peer.existingSecret")]
    [InlineData(Mutual + "extraArgs: [--peer-cert-file=/a, --peer-key-file=/b]", "the peer port", "tls.peer.existingSecret")]
    [InlineData(Postgres, "the client port", "clusterSecret.existingSecret")]
    [InlineData(Postgres + Users, "the client port", "tls.client.existingSecret")]
    [InlineData(Secret + Server, "the client port", "tls.client.clientCertAuth or auth.enabled")]
    [InlineData(Secret + Server + Users + "stores: {a: {port: 12379, allowClients: ['*']}}", "stores.a", "rootPassword")]
    public async Task An_open_port_is_refused_unless_the_network_is_trusted(string values, string port, string remedy)
    {
        var error = (await Render(values)).Error;
        Assert.All([port, remedy, "trustedNetwork=true"], text => Assert.Contains(text, error, StringComparison.Ordinal));
        Assert.Equal("", (await Render(Trusted + values)).Error);
    }

    [Theory]
    [InlineData(Users + "readReplicas: {count: 1}", "read replicas need a verified certificate")]
    [InlineData(Secret + "tls: {peer: {existingSecret: peer}}", "replaces tls.peer.existingSecret")]
    [InlineData(Secret + "extraArgs: [--peer-auto-tls]", "cannot set --peer-auto-tls with clusterSecret")]
    [InlineData(Secret + "extraArgs: [--cert-file=/a]", "cannot set --cert-file with clusterSecret")]
    [InlineData("extraEnv: [{name: GRANARY_SECRET, value: a}]", "cannot set --secret,")]
    [InlineData(Secret + "stores: {a: {port: 12379}}", "would be open to all clients")]
    [InlineData(Secret + "stores: {a: {port: 12379, allowClients: [a]}}", "allowClients needs tls.client.clientCertAuth")]
    public async Task What_could_not_work_is_refused_on_a_trusted_network_too(string values, string reason) =>
        Assert.Contains(reason, (await Render(Trusted + values)).Error, StringComparison.Ordinal);

    private static Task<Tool> Render(string values) =>
        Chart.Run(["template", "store"], "image: {repository: granary}\n" + values, Cancellation);
}
