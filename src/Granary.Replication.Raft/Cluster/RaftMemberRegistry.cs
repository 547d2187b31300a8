using Google.Protobuf;
using Granary.Mvcc;
using Granary.Mvcc.Errors;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>The members in the cluster state. A change only records the intent; the leader then adds or removes the voter, and the caller waits for that.</summary>
internal sealed class RaftMemberRegistry(
    ulong memberId, RaftEngineOptions options, ClusterStateClient cluster, ClusterView view, WitnessLogs witnesses, EngineLifetime lifetime)
    : IMemberRegistry
{
    private volatile Tuple<ClusterState, IReadOnlyList<RegisteredMember>>? _replicated;

    public int Version => view.Known.Version;

    public IEnumerable<string> Warnings => witnesses.Warnings;

    public IReadOnlyList<RegisteredMember> Replicated
    {
        get
        {
            var state = view.Known;
            var cached = _replicated;
            if (!ReferenceEquals(cached?.Item1, state))
            {
                cached = Tuple.Create(state, AsRegistered(state.Members));
                _replicated = cached;
            }

            return cached.Item2;
        }
    }

    public async Task<IReadOnlyList<RegisteredMember>> List()
    {
        IEnumerable<MemberRow> rows;
        try
        {
            rows = (await cluster.Read()).Cluster.Members;
        }
        catch (Exception exception) when (exception is EngineFailedException or EngineUnavailableException && lifetime.IsRemoved)
        {
            // A member that has removed itself still responds to that request, and may learn of its removal only during this read.
            rows = view.Known.Members.Where(row => !row.IsLeaving && row.Id != memberId);
        }

        return AsRegistered(rows);
    }

    /// <remarks>The data directory identifies the member, and only <see cref="SetPeerUrls"/> changes its peer URLs.</remarks>
    public async Task<RegisteredMember> Join(RegisteredMember joining)
    {
        var state = await cluster.Change((next, _) =>
        {
            var row = next.Find(memberId) ?? throw new EngineFailedException(MemberErrors.Removed(options, memberId));
            row.Silo = joining.Silo;
            row.Process = joining.Process;
            row.ClientUrls.Clear();
            row.ClientUrls.Add(joining.ClientUrls);
        });
        return state.Find(memberId)!.AsRegistered();
    }

    /// <remarks>The vote of a named store's replica can depend on others. The catalog lists it as joining meanwhile.</remarks>
    public async Task<bool> AwaitsVote()
    {
        if (options.Host is not null)
        {
            return false;
        }

        var current = await cluster.Read();
        return current.Cluster.Find(memberId) is { IsLearner: false } && !current.Voters.Contains(memberId);
    }

    public Task PublishSecret(ulong id, byte[] secret) => cluster.Change((next, _) => Find(next, id).Secret = ByteString.CopyFrom(secret));

    public Task<byte[]?> ReadSecret(ulong id) =>
        Task.FromResult(view.Known.Find(id) is { Secret.IsEmpty: false } row ? row.Secret.ToByteArray() : null);

    public async Task<RegisteredMember> Add(IReadOnlyList<string> peerUrls, int? maxLearners)
    {
        var added = new MemberRow { Id = RandomId.New(), PeerUrls = { peerUrls }, IsLearner = maxLearners is not null };
        await cluster.Change((next, current) =>
        {
            if (next.Find(added.Id) is null)
            {
                EtcdException.ThrowIf(options.ChecksReconfiguration ? ReconfigurationChecks.OfAdding(current, added.IsLearner) : null);
                EtcdException.ThrowIf(AreTaken(next, added.Id, peerUrls) ? EtcdError.PeerUrlExists : null);
                var learners = next.Members.Count(static row => row.IsLearner && !row.IsReplica());
                EtcdException.ThrowIf(learners >= maxLearners ? EtcdError.TooManyLearners : null);
                next.Members.Add(added);
            }
        });
        return added.AsRegistered();
    }

    public async Task<RegisteredMember> SetPeerUrls(ulong id, IReadOnlyList<string> peerUrls) => Find(
        await cluster.Change((next, _) =>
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
        var state = await cluster.Change((next, _) =>
        {
            var row = Find(next, id);
            EtcdException.ThrowIf((wasLearner |= row.IsLearner) ? null : EtcdError.MemberNotLearner);
            row.IsLearner = false;
        });
        await cluster.Until(current => current.Voters.Contains(id));
        return Find(state, id).AsRegistered();
    }

    public async Task<RegisteredMember> Remove(ulong id)
    {
        MemberRow? removed = null;
        try
        {
            await cluster.Change((next, current) =>
            {
                removed ??= Find(next, id);
                if (next.Find(id) is { IsLeaving: false } row)
                {
                    EtcdException.ThrowIf(ReconfigurationChecks.OfRemoving(current, row, options.ChecksReconfiguration));
                    row.IsLeaving = true;
                }
            });
            await cluster.Until(current => current.Cluster.Find(id) is null);
        }
        catch (EngineFailedException) when (id == memberId && lifetime.IsRemoved && removed is not null)
        {
            // The others refuse this member, so the removal is complete.
        }

        return removed!.AsRegistered();
    }

    private static IReadOnlyList<RegisteredMember> AsRegistered(IEnumerable<MemberRow> rows) =>
        [.. rows.OrderBy(static row => row.Id).Select(ClusterStates.AsRegistered)];

    private static MemberRow Find(ClusterState state, ulong id) => state.Find(id) ?? throw new EtcdException(EtcdError.MemberNotFound);

    private static bool AreTaken(ClusterState state, ulong id, IReadOnlyList<string> urls) =>
        state.Members.Any(row => row.Id != id && UrlComparer.Overlap(row.PeerUrls, urls));
}
