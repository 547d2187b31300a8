using Granary.Mvcc.Errors;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Records this process in the cluster state: its data directory and its release. That also retires its earlier silos.</summary>
/// <param name="isLogEmpty">Whether no leader has sent this member an entry yet.</param>
internal sealed partial class MemberRegistration(
    RaftEngineOptions options, Identity identity, ClusterStateClient state, ListedMembers listed, bool isLogEmpty, ILogger logger)
{
    /// <summary>Registers the member, and waits for a leader for as long as that takes.</summary>
    /// <param name="stored">The cluster state in this member's directory.</param>
    /// <exception cref="EngineFailedException">The cluster does not accept this member.</exception>
    public async Task Run(ClusterState stored, CancellationToken stopping)
    {
        var movesToListedUrls = ComparePeerUrls(stored);
        var retries = new RetryLog("the cluster", logger);
        while (true)
        {
            try
            {
                await state.Change((next, _) => Register(next, movesToListedUrls));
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

    [LoggerMessage(15, LogLevel.Warning, "The stored peer URLs of this member differ from its settings: {Remedy}")]
    private static partial void LogOtherUrls(ILogger logger, string remedy);

    // Returns whether the listed URLs replace the stored ones. A single member may have run on loopback, and needs no one's consent.
    private bool ComparePeerUrls(ClusterState stored)
    {
        if (options.Host is not null || stored.Find(identity.MemberId) is not { } self || self.IsAt(options))
        {
            return false;
        }

        if (stored.Members.Count == 1 && listed.IsCurrent)
        {
            return true;
        }

        LogOtherUrls(logger, options.WithSettingNames(MemberErrors.OtherUrls(options, self)));
        return false;
    }

    private void Register(ClusterState next, bool movesToListedUrls)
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

        // It was admitted as a listed member. Once it has entries, it has had a row, and only a forced recovery can have dropped that.
        var addsItself = isLogEmpty && identity.Cluster.Find(id) is null && options is { Host: null, IsReadReplica: false };
        if (addsItself)
        {
            listed.Admit(next, id);
        }

        var row = next.Find(id) ?? throw new EngineFailedException(MemberErrors.Removed(options, id));
        if (row.HasStarted() && row.DirectoryId != identity.DirectoryId)
        {
            throw new EngineFailedException(MemberErrors.DataLost(options, id));
        }

        ClusterVersion.Require(next.Version);
        if (movesToListedUrls)
        {
            row.PeerUrls.Clear();
            row.PeerUrls.Add(options.PeerUrls);
        }

        row.Name = options.Name;
        row.DirectoryId = identity.DirectoryId;
        row.IsWitness = identity.IsWitness;
        row.MaxVersion = options.Host?.Version ?? (options.HoldsUpgrade ? next.HeldVersion() : ClusterVersion.Supported);
        row.Release = options.Release;
        row.HostsOnlyStore = true;
        row.IsReadReplica = options.IsReadReplica;
        row.Hosting = options.Hosting;
        next.RaiseVersion();
        next.RetireSilos(silo => silo.MemberId == id);
    }
}
