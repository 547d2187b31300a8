using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Listening;

/// <summary>Chooses the store of each client connection, and the CAs of its TLS handshake.</summary>
internal interface IConnectionRouter
{
    /// <summary>Returns the own CAs of the store that a handshake selects; null if the server's apply.</summary>
    X509Certificate2Collection? AuthoritiesOf(ConnectionContext connection, string serverName);

    Task Serve(ConnectionContext connection, ConnectionDelegate next);
}
