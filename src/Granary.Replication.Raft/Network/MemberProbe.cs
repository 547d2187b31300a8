using System.Net;
using System.Net.Security;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>Finds out whether a member runs at a URL although it has other TLS settings or another secret than this one.</summary>
/// <remarks>An accepted connection does not show that, because a proxy accepts one for a member that is down.</remarks>
internal sealed class MemberProbe : IPeerSecurity
{
    private bool _hasCertificate;

    public bool NeedsHttpsUrl => false;

    public bool VerifiesPeers => false;

    /// <summary>Whether something there sends a certificate or a hello after Raft's preface.</summary>
    public static async Task<bool> IsRunning(string url, CancellationToken cancellationToken)
    {
        var tls = new MemberProbe();
        var plainUrl = url.Replace("https://", "http://", StringComparison.OrdinalIgnoreCase);
        return await Connects(url, tls) || tls._hasCertificate || await Connects(plainUrl, security: null);

        async Task<bool> Connects(string url, IPeerSecurity? security)
        {
            try
            {
                using var connection = await PeerConnection.Connect(url, new Hello(), security, cancellationToken);
                return true;
            }
            catch (Exception exception) when (PeerConnection.IsFailure(exception))
            {
                return false;
            }
        }
    }

    public Task<Stream> Accept(Stream connection, IPEndPoint remote, CancellationToken cancellationToken) =>
        throw new NotSupportedException("A probe only connects.");

    public async Task<Stream> Connect(Stream connection, IPEndPoint remote, string host, CancellationToken cancellationToken)
    {
        // The handshake always fails, because no certificate is trusted.
        var stream = new SslStream(connection, leaveInnerStreamOpen: false, (_, certificate, _, _) =>
        {
            _hasCertificate = certificate is not null;
            return false;
        });
        await stream.AuthenticateAsClientAsync(new SslClientAuthenticationOptions { TargetHost = host }, cancellationToken);
        return stream;
    }
}
