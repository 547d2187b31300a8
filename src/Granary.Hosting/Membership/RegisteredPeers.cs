using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Granary.Grains.Replication;
using Granary.Replication.Engines;
using Granary.Security.Tls;

namespace Granary.Hosting.Membership;

/// <summary>Checks a certificate against what the members have registered with the engine.</summary>
internal sealed class RegisteredPeers(IClusterEngine engine)
{
    private volatile IReadOnlySet<string> _known = new HashSet<string>();
    private volatile IReadOnlyList<RegisteredMember> _members = [];

    public static string Thumbprint(X509Certificate2 certificate) => certificate.GetCertHashString(HashAlgorithmName.SHA256);

    public string? SelfSignedError(X509Certificate2 certificate)
    {
        var thumbprint = Thumbprint(certificate);
        return engine.Certificates is not { } registry || _known.Contains(thumbprint) ? null
            : Reload(async () => _known = await registry.ListCertificates().ConfigureAwait(false))
                ?? (_known.Contains(thumbprint) ? null : "no member has registered this self-signed certificate");
    }

    /// <summary>
    /// Orleans connects to IP addresses, so a certificate that does not name the address is compared with the peer URLs of the member
    /// there.
    /// </summary>
    /// <param name="certificate">The other member's certificate.</param>
    /// <param name="unnamed">The endpoint that was connected to, if the certificate does not name its address.</param>
    public string? AddressError(X509Certificate2 certificate, IPEndPoint? unnamed)
    {
        return unnamed is null || NamesPeerUrl() ? null
            : Reload(async () => _members = await engine.Members.List().ConfigureAwait(false))
                ?? (NamesPeerUrl()
                    ? null
                    : $"it is valid neither for {unnamed.Address} nor for the host of that member's peer URL: add either to it, " +
                    "or set --peer-cert-allowed-hostname");

        bool NamesPeerUrl() => ClientCertificates.IsForOneOf(
            certificate,
            _members.Where(member => MemberDirectory.IsAt(member, unnamed)).SelectMany(static member => member.PeerUrls)
                .Select(static url => Uri.TryCreate(url, UriKind.Absolute, out var parsed) ? parsed.IdnHost : ""));
    }

    /// <summary>
    /// Reads from the member registry; returns an error if it is unavailable. It blocks, because certificate validation is synchronous.
    /// </summary>
    private static string? Reload(Func<Task> read)
    {
        try
        {
            read().GetAwaiter().GetResult();
            return null;
        }
        catch (Exception exception) when (exception is EngineUnavailableException or EngineFailedException)
        {
            return $"the certificate cannot be checked against the member registry: {exception.Message}";
        }
    }
}
