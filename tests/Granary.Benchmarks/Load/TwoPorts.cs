using Granary.TestSupport;

namespace Granary.Benchmarks.Load;

/// <summary>A plain port and a TLS port for one server. Disposing removes the certificates.</summary>
internal sealed class TwoPorts : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("granary-bench-tls-");

    public TwoPorts()
    {
        var authority = new Authority(_directory.FullName, "authority");
        var (certificate, key) = authority.Issue("server");
        Trust = new Credentials(authority.CertificateFile);
        Flags = ["--listen-client-urls", $"{Plain},{Secure}", "--advertise-client-urls", Plain, "--cert-file", certificate, "--key-file", key];
    }

    public string Plain { get; } = $"http://127.0.0.1:{LoopbackPorts.Take()}";

    public string Secure { get; } = $"https://127.0.0.1:{LoopbackPorts.Take()}";

    /// <summary>The credentials for a client of <see cref="Secure"/>.</summary>
    public Credentials Trust { get; }

    /// <summary>The flags that make etcd or Granary listen on both ports.</summary>
    public string[] Flags { get; }

    public void Dispose() => _directory.Delete(recursive: true);
}
