using System.Net;

namespace Granary.Replication.Engines;

/// <summary>Performs the TLS handshake of a connection between members. The returned stream owns the given one.</summary>
public interface IPeerSecurity
{
    /// <summary>False if a peer URL with http:// gets TLS too.</summary>
    bool NeedsHttpsUrl { get; }

    /// <summary>Whether a handshake succeeds only with a verified certificate of the other side.</summary>
    bool VerifiesPeers { get; }

    Task<Stream> Accept(Stream connection, IPEndPoint remote, CancellationToken cancellationToken);

    /// <param name="connection">The connection.</param>
    /// <param name="remote">The address that was connected to.</param>
    /// <param name="host">The host of the member's peer URL, which its certificate must name.</param>
    /// <param name="cancellationToken">A token that cancels the handshake.</param>
    Task<Stream> Connect(Stream connection, IPEndPoint remote, string host, CancellationToken cancellationToken);
}
