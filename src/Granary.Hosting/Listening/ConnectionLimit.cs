using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Listening;

/// <summary>
/// Limits the number of connections, and separately that of pending ones, which have not yet completed the TLS handshake and sent their
/// first bytes. When either limit is exceeded, the oldest pending connection is closed; established ones are kept.
/// </summary>
/// <param name="max">The maximum number of connections.</param>
/// <param name="maxSilent">The maximum number of pending connections.</param>
internal sealed class ConnectionLimit(int max, int maxSilent)
{
    /// <summary>A server's limit on pending connections, each of which holds the state of a handshake.</summary>
    public const int MaxSilentConnections = 4096;

    private readonly Lock _lock = new();
    private readonly LinkedList<ConnectionContext> _silent = new();
    private int _known;
    private long _refused;

    /// <summary>Connections that are open.</summary>
    public int Open
    {
        get
        {
            lock (_lock)
            {
                return _known + _silent.Count;
            }
        }
    }

    /// <summary>Connections that were cut off since there were too many.</summary>
    public long Refused => Interlocked.Read(ref _refused);

    /// <summary>Serves a connection, or cuts one off.</summary>
    public async Task Serve(ConnectionContext connection, ConnectionDelegate next)
    {
        var silent = new LinkedListNode<ConnectionContext>(connection);
        var slot = new Slot(this, silent);
        connection.Features.Set(slot);
        ConnectionContext? tooMany = null;
        lock (_lock)
        {
            _silent.AddLast(silent);
            if (_silent.Count > maxSilent || _known + _silent.Count > max)
            {
                tooMany = _silent.First!.Value;
                _silent.RemoveFirst();
            }
        }

        if (tooMany is not null)
        {
            Interlocked.Increment(ref _refused);
            tooMany.Abort(new ConnectionAbortedException("There are too many connections."));
        }

        try
        {
            if (tooMany != connection)
            {
                await next(connection);
            }
        }
        finally
        {
            slot.Leave();
        }
    }

    /// <summary>Marks a connection as established, because its client has sent data.</summary>
    public static void MarkEstablished(ConnectionContext connection) => connection.Features.Get<Slot>()!.MarkEstablished();

    private sealed class Slot(ConnectionLimit limit, LinkedListNode<ConnectionContext> silent)
    {
        private bool _isKnown;

        public void MarkEstablished()
        {
            lock (limit._lock)
            {
                // A connection that was closed in the meantime is no longer counted.
                if (silent.List is not null)
                {
                    limit._silent.Remove(silent);
                    limit._known++;
                    _isKnown = true;
                }
            }
        }

        public void Leave()
        {
            lock (limit._lock)
            {
                if (_isKnown)
                {
                    limit._known--;
                }
                else if (silent.List is not null)
                {
                    limit._silent.Remove(silent);
                }
            }
        }
    }
}
