using Granary.Protos.Admin;
using Grpc.Net.Client;

namespace Granary.Integration.Tests.Kubernetes;

/// <summary>A named store with its tenant's own CA, set up as the guide describes. Its one member has TLS from another CA.</summary>
internal sealed class HostedStore : IAsyncDisposable
{
    private const string Name = "tenant";

    private readonly StoreCluster _cluster = new(new RaftGroup(Product.Granary, "--client-cert-auth", "--bcrypt-cost=4"));
    private readonly Server _member;
    private readonly Authority _ofServer;
    private readonly Authority _ofTenant;

    public HostedStore()
    {
        _member = _cluster.Prepare(_cluster.Group.Prepare(1)[0]);
        _ofServer = new Authority(_member.Home, "server-ca");
        _ofTenant = new Authority(Directory.CreateDirectory(Path.Combine(_member.Home, Name)).FullName, "tenant-ca");
        StoreCluster.ServeTls(_member, _ofServer);
    }

    public string Home => _member.Home;

    private string Url => $"https://{_cluster.EndpointOf(Name, _member)}";

    public async Task Start(CancellationToken cancellationToken, params string[] settings)
    {
        await _member.StartAgain(cancellationToken);
        string[] create = ["store", "create", Name, $"--port={_cluster.PortOf(Name)}", $"--trusted-ca-file={_ofTenant.CertificateFile}"];
        var run = await Tool.Granary(cancellationToken, [.. create, .. settings, .. StoreCluster.TlsArguments(_member, _ofServer)]);
        Assert.True(run.ExitCode == 0, run.All);
    }

    /// <summary>Connects with a new certificate from the tenant's CA.</summary>
    public GrpcChannel Connect(string commonName) => _cluster.Own(Channels.WithCertificate(Url, _ofServer, _ofTenant.Issue(commonName)));

    /// <summary>Starts an API server with a new certificate from the tenant's CA.</summary>
    public Task<ControlPlane> StartApi(string commonName, CancellationToken cancellationToken, params string[] flags)
    {
        var (certificate, key) = _ofTenant.Issue(commonName);

        // The platforms have one file for the server's CA. Kamaji signs with its first certificate.
        var bundle = Path.Combine(Home, "bundle.pem");
        File.WriteAllLines(bundle, [File.ReadAllText(_ofTenant.CertificateFile), File.ReadAllText(_ofServer.CertificateFile)]);
        string[] store = [$"--etcd-servers={Url}", $"--etcd-cafile={bundle}", $"--etcd-certfile={certificate}", $"--etcd-keyfile={key}"];
        return ControlPlane.Start([.. store, .. flags], cancellationToken, isApiOnly: true);
    }

    public async Task<StoreStatus> Status(CancellationToken cancellationToken)
    {
        using var channel = Channels.WithCertificate($"https://{_member.Endpoint}", _ofServer, _ofServer.Issue("root"));
        return (await new StoreAdmin.StoreAdminClient(channel).StoreListAsync(new(), cancellationToken: cancellationToken)).Stores.Single();
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.Group.DisposeAsync();
        _cluster.Dispose();
    }
}
