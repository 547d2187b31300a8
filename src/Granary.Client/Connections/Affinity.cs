namespace Granary.Client.Connections;

/// <summary>Keeps a sequence of calls at the server that the first one has succeeded at.</summary>
internal sealed class Affinity : IDisposable
{
    // Not an endpoint, whose next connection may lead to another server.
    private Connection? _connection;

    public Endpoint? Endpoint => _connection?.Endpoint;

    /// <summary>Returns the sequence's connection, which the caller disposes of; null before the first success.</summary>
    public Connection? Acquire() => _connection?.TryAcquire() is true ? _connection : null;

    public void Keep(Connection connection)
    {
        if (_connection is null && connection.TryAcquire())
        {
            _connection = connection;
        }
    }

    public void Dispose() => _connection?.Dispose();
}
