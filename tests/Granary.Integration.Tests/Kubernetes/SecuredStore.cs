namespace Granary.Integration.Tests.Kubernetes;

/// <summary>Kubernetes on one Granary, which it reaches over TLS with a client certificate, as kubeadm sets it up.</summary>
public sealed class SecuredStore : IAsyncLifetime
{
    private readonly string _directory = Directory.CreateTempSubdirectory("granary-tls-").FullName;
    private readonly string _address = $"https://127.0.0.1:{LoopbackPorts.Take()}";
    private Authority _authority = null!;
    private (string CertificateFile, string KeyFile) _client;
    private Server _server = null!;

    internal ControlPlane Kubernetes { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        var stop = TestContext.Current.CancellationToken;
        _authority = new Authority(_directory, "authority");
        _client = _authority.Issue("api-server");
        var own = _authority.Issue("granary");
        _server = await Server.Start(
            Product.Granary,
            stop,
            "--listen-client-urls", _address, "--advertise-client-urls", _address, "--cert-file", own.CertificateFile, "--key-file", own.KeyFile,
            "--client-cert-auth", "--trusted-ca-file", _authority.CertificateFile);
        Kubernetes = await ControlPlane.Start(
            [
                $"--etcd-servers={_address}", $"--etcd-cafile={_authority.CertificateFile}", $"--etcd-certfile={_client.CertificateFile}",
                $"--etcd-keyfile={_client.KeyFile}", "--etcd-compaction-interval=1s",
            ],
            stop);
    }

    /// <summary>Runs etcdctl directly against Granary.</summary>
    public Task<Tool> Etcdctl(CancellationToken cancellationToken, params string[] arguments) =>
        Tool.Etcdctl(_address, _authority, _client, cancellationToken, arguments);

    public async ValueTask DisposeAsync()
    {
        if (Kubernetes is not null)
        {
            await Kubernetes.DisposeAsync();
        }

        await _server.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }
}
