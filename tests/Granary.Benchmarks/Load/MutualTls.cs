using Granary.TestSupport;

namespace Granary.Benchmarks.Load;

/// <summary>A further port of a server, which requires a client certificate, as Kubernetes' store does.</summary>
internal sealed record MutualTls(Uri Endpoint, Credentials Credentials)
{
    /// <summary>Adds the port to a server that has not started.</summary>
    /// <param name="server">The server.</param>
    /// <param name="separatesHttp">Whether etcd serves HTTP on another port, and so gRPC without Go's HTTP server.</param>
    /// <param name="authority">The CA of a cluster's members. A single server gets its own.</param>
    public static MutualTls AddTo(Server server, bool separatesHttp, Authority? authority = null)
    {
        authority ??= new Authority(server.Home, "authority");
        var (certificate, key) = authority.Issue("server");
        var url = $"https://127.0.0.1:{LoopbackPorts.Take()}";
        server.Flags.Add($"--listen-client-urls={server.Address},{url}");
        server.Flags.Add($"--cert-file={certificate}");
        server.Flags.Add($"--key-file={key}");
        server.Flags.Add($"--trusted-ca-file={authority.CertificateFile}");
        server.Flags.Add("--client-cert-auth");
        if (separatesHttp && server.Product == Product.Etcd)
        {
            server.Flags.Add($"--listen-client-http-urls=http://127.0.0.1:{LoopbackPorts.Take()}");
        }

        return new MutualTls(new Uri(url), new Credentials(authority.CertificateFile) { Client = authority.Issue("client") });
    }
}
