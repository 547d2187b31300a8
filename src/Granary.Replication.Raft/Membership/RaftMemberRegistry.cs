using Granary.Mvcc;
using Granary.Mvcc.Errors;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Membership;

/// <summary>The members in the cluster state. A change only records the intent; the leader then adds or removes the voter, and the caller waits for that.</summary>
internal sealed class RaftMemberRegistry(RaftMember member) : IMemberRegistry
{
    public int Version => member.View.Known.Version;

    public IEnumerable<string> Warnings => member.Witnesses.Warnings;

    private ClusterStateClient State => member.State;

    public async Task<IReadOnlyList<RegisteredMember>> List()
    {
        // A member that has removed itself still responds to that request.
        var rows = member.Outcome.IsRemoved ? member.View.Known.Members.Where(row => !row.IsLeaving && row.Id != member.Id) : (await State.Read()).Cluster.Members;
        return [.. rows.OrderBy(static row => row.Id).Select(ClusterStates.AsRegistered)];
    }

    /// <remarks>The data directory identifies the member, and only <see cref="SetPeerUrls"/> changes its peer URLs. A voter returns once it has its vote.</remarks>
    public async Task<RegisteredMember> Join(RegisteredMember joining)
    {
        var state = await State.Change((next, _) =>
        {
            var row = next.Find(member.Id) ?? throw new EngineFailedException(MemberErrors.Removed(member.Options, member.Id));
            (row.Silo, row.Process) = (joining.Silo, joining.Process);
            row.ClientUrls.Clear();
            row.ClientUrls.Add(joining.ClientUrls);
        });
        await State.Until(current => current.Cluster.Find(member.Id) is not { IsLearner: false } || current.Voters.Contains(member.Id));
        return state.Find(member.Id)!.AsRegistered();
    }

    public async Task<RegisteredMember> Add(IReadOnlyList<string> peerUrls, int? maxLearners)
    {
        var added = new MemberRow { Id = RandomId.New(), PeerUrls = { peerUrls }, IsLearner = maxLearners is not null };
        await State.Change((next, current) =>
        {
            if (next.Find(added.Id) is null)
            {
                EtcdException.ThrowIf(member.Options.ChecksReconfiguration ? QuorumChecks.OfAdding(current, added.IsLearner) : null);
                EtcdException.ThrowIf(AreTaken(next, added.Id, peerUrls) ? EtcdError.PeerUrlExists : null);
                EtcdException.ThrowIf(next.Members.Count(static row => row.IsLearner) >= maxLearners ? EtcdError.TooManyLearners : null);
                next.Members.Add(added);
            }
        });
        return added.AsRegistered();
    }

    public async Task<RegisteredMember> SetPeerUrls(ulong id, IReadOnlyList<string> peerUrls) => Find(
        await State.Change((next, _) =>
        {
            var row = Find(next, id);
            EtcdException.ThrowIf(AreTaken(next, id, peerUrls) ? EtcdError.PeerUrlExists : null);
            row.PeerUrls.Clear();
            row.PeerUrls.Add(peerUrls);
        }),
        id).AsRegistered();

    public async Task<RegisteredMember> Promote(ulong id)
    {
        var wasLearner = false;
        var state = await State.Change((next, _) =>
        {
            var row = Find(next, id);
            EtcdException.ThrowIf((wasLearner |= row.IsLearner) ? null : EtcdError.MemberNotLearner);
            row.IsLearner = false;
        });
        await State.Until(current => current.Voters.Contains(id));
        return Find(state, id).AsRegistered();
    }

    public async Task<RegisteredMember> Remove(ulong id)
    {
        MemberRow? removed = null;
        try
        {
            await State.Change((next, current) =>
            {
                removed ??= Find(next, id);
                if (next.Find(id) is { IsLeaving: false } row)
                {
                    EtcdException.ThrowIf(QuorumChecks.OfRemoving(current, row, member.Options.ChecksReconfiguration));
                    row.IsLeaving = true;
                }
            });
            await State.Until(current => current.Cluster.Find(id) is null);
        }
        catch (EngineFailedException) when (id == member.Id && member.Outcome.IsRemoved && removed is not null)
        {
            // The others refuse this member, so the removal is complete.
        }

        return removed!.AsRegistered();
    }

    private static MemberRow Find(ClusterState state, ulong id) => state.Find(id) ?? throw new EtcdException(EtcdError.MemberNotFound);

    private static bool AreTaken(ClusterState state, ulong id, IReadOnlyList<string> urls) =>
        state.Members.Any(row => row.Id != id && UrlComparer.Overlap(row.PeerUrls, urls));
}
