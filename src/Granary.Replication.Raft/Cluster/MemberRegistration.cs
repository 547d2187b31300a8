using Granary.Mvcc.Errors;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Records this process in the cluster state: its data directory and its release. That also retires its earlier silos.</summary>
internal sealed class MemberRegistration(RaftEngineOptions options, Identity identity, ClusterStateClient state, ILogger logger)
{
    /// <summary>Registers the member, and waits for a leader for as long as that takes.</summary>
    /// <exception cref="EngineFailedException">The cluster does not accept this member.</exception>
    public async Task Run(CancellationToken stopping)
    {
        var retries = new RetryLog("the cluster", logger);
        while (true)
        {
            try
            {
                await state.Change((next, _) => Register(next));
                return;
            }
            catch (EtcdException refusal)
            {
                throw new EngineFailedException(MemberErrors.CannotReplace(options, refusal));
            }
            catch (EngineUnavailableException exception) when (!stopping.IsCancellationRequested)
            {
                retries.Failed($"{exception.Message}. A majority of the voters must be running");
            }

            stopping.ThrowIfCancellationRequested();
        }
    }

    private void Register(ClusterState next)
    {
        var id = identity.MemberId;
        if (options.IsReadReplica)
        {
            ReadReplicas.Admit(next, id, options);
        }

        // The catalog has chosen this replica. The leader gives it a vote once it has caught up.
        if (options.Host is not null && next.Find(id) is null && !next.Removed.Contains(id))
        {
            next.Members.Add(new MemberRow { Id = id, PeerUrls = { options.PeerUrls } });
        }

        var row = next.Find(id) ?? throw new EngineFailedException(MemberErrors.Removed(options, id));
        if (row.HasStarted() && row.DirectoryId != identity.DirectoryId)
        {
            throw new EngineFailedException(MemberErrors.DataLost(options, id));
        }

        ClusterVersion.Require(next.Version);
        row.Name = options.Name;
        row.DirectoryId = identity.DirectoryId;
        row.IsWitness = identity.IsWitness;
        row.MaxVersion = options.Host?.Version ?? (options.HoldsUpgrade ? next.HeldVersion() : ClusterVersion.Supported);
        row.Release = options.Release;
        row.HostsOnlyStore = !options.FailsOverGrains;
        row.IsReadReplica = options.IsReadReplica;
        row.Hosting = options.Hosting;
        next.RaiseVersion();
        next.RetireSilos(silo => silo.MemberId == id);
    }
}
