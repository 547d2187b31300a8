using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Log;
using Granary.Replication.Commits;
using Granary.Replication.Transitions;
using Granary.Snapshots.Ordering;
using Granary.Storage.Replicas;
using Granary.Storage.Stores.Memory;

namespace Granary.Hosting.Engines;

/// <summary>A single server that stores nothing on disk.</summary>
internal sealed class MemoryModule(ServerContext server, PeerNetwork network) : SingleServerModule(server, network)
{
    public override Task<ServerStorage> OpenStorage(ResourceStack resources, CancellationToken cancellationToken)
    {
        var replica = resources.Add(new Replica(new MemoryStore(), meters: Server.Diagnostics.Meters));
        var records = new MemoryRecordLog();
        var log = resources.Add(CommitLog.Open(records, replica, LogOptions, Loggers.CreateLogger<CommitLog>()));
        var leadership = resources.Add(new StandaloneLeadership(replica, log));
        var erasure = new StandaloneErasure(records, replica, Options.Times, Options.Time);
        return Task.FromResult(new ServerStorage(replica, log, erasure, leadership, new TemporarySpace(Path.GetTempPath()), "memory"));
    }
}
