namespace Granary.Client.Connections;

/// <summary>A connection ended before the server's SETTINGS frame, so it has carried no request.</summary>
/// <param name="cause">The transport's error or a timeout; null if the server closed the connection in an orderly way.</param>
internal sealed class Http2HandshakeException(Exception? cause)
    : IOException(cause?.Message ?? "The server closed the connection during the HTTP/2 handshake.", cause);
