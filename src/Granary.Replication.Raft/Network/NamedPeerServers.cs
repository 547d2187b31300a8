using System.Collections.Concurrent;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>The replicas of named stores that share a peer port, by cluster ID. It is thread-safe.</summary>
internal sealed class NamedPeerServers
{
    private readonly ConcurrentDictionary<ulong, Entry> _entries = new();

    /// <param name="ended">Ends the server's connections.</param>
    public void Add(ulong clusterId, PeerServer server, CancellationToken ended) => _entries[clusterId] = new Entry(server, ended);

    /// <summary>Refuses further connections of a store whose token has been canceled, and waits for the end of the others.</summary>
    public async Task Remove(ulong clusterId)
    {
        if (_entries.TryRemove(clusterId, out var entry))
        {
            await Task.WhenAll(entry.Running.Keys);
        }
    }

    public async Task Serve(PeerConnection connection, CancellationToken handshake)
    {
        var entry = _entries.GetValueOrDefault(connection.Remote.ClusterId);
        var finished = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        entry?.Running.TryAdd(finished.Task, 0);
        try
        {
            // Checked after the addition, so that Remove waits for every connection that passes.
            if (entry is null || entry.Ended.IsCancellationRequested)
            {
                await connection.Send(new Hello { Refusal = Refusal.StoreNotOpen }, handshake);
                return;
            }

            await entry.Server.Serve(connection, handshake, entry.Ended);
        }
        finally
        {
            entry?.Running.TryRemove(finished.Task, out _);
            finished.SetResult();
        }
    }

    private sealed record Entry(PeerServer Server, CancellationToken Ended)
    {
        public ConcurrentDictionary<Task, byte> Running { get; } = new();
    }
}
