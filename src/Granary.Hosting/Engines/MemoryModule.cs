using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Log;
using Granary.Replication.Commits;
using Granary.Settings;
using Granary.Snapshots.Ordering;
using Granary.Storage.Replicas;
using Granary.Storage.Stores.Memory;

namespace Granary.Hosting.Engines;

/// <summary>A single server that stores nothing on disk.</summary>
internal sealed class MemoryModule(ServerContext server) : SingleServerModule(server)
{
    public override Task<ServerStorage> OpenStorage(ResourceStack resources, CancellationToken cancellationToken)
    {
        var replica = resources.Add(new Replica(new MemoryStore(), meters: Server.Diagnostics.Meters));
        var log = resources.Add(CommitLog.Open(new MemoryRecordLog(), replica, LogOptions, Loggers.CreateLogger<CommitLog>()));
        return Task.FromResult(new ServerStorage(replica, log, new TemporarySpace(Path.GetTempPath()), "memory"));
    }

    public override string CertificateDirectory() => throw new SettingsException(
        "--auto-tls keeps its certificate in the data directory, which --engine=memory does not have: set --cert-file and --key-file");
}
