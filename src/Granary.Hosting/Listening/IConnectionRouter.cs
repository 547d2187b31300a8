using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Listening;

/// <summary>Chooses the store of each client connection, after its TLS handshake.</summary>
internal interface IConnectionRouter
{
    Task Serve(ConnectionContext connection, ConnectionDelegate next);
}
