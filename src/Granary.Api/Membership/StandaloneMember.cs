using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Mvcc;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Grpc.Core;

namespace Granary.Api.Membership;

/// <summary>
/// The membership of a server with its own log. It cannot be removed, and it becomes a member of a Raft cluster when another member is
/// added.
/// </summary>
/// <param name="growth">Null if the server has no data directory, and so cannot grow.</param>
internal sealed class StandaloneMember(
    Replica replica, ICommitLog log, LocalMember member, IBoundPorts ports, ApiOptions options, IClusterGrowth? growth = null) : IMembers
{
    public int Version => Cluster?.Version ?? ClusterVersion.Supported;

    // A server that holds an upgrade does not grow.
    public int? HeldVersion => options.HoldsUpgrade ? ClusterVersion.HeldAt(replica.State.Format) : null;

    public IEnumerable<string> Warnings => Cluster?.Warnings ?? [];

    public IReadOnlyList<RegisteredMember> LastKnown => Cluster?.LastKnown ?? [];

    public IMemberRegistry? Registry => Cluster?.Registry;

    private IMembers? Cluster => growth?.Members;

    private IReadOnlyList<string> PeerUrls => replica.State.PeerUrls ?? options.AdvertisedPeerUrls;

    private Member Self => new()
    {
        ID = member.Id,
        Name = options.Name,
        PeerURLs = { PeerUrls },
        ClientURLs = { options.AdvertiseClientUrls.Select(ports.WithBoundPort) },
    };

    public Task<IReadOnlyList<Member>> List(bool mustBeCurrent) =>
        Cluster?.List(mustBeCurrent) ?? Task.FromResult<IReadOnlyList<Member>>([Self]);

    public async Task<IReadOnlyList<(ulong Id, long Index)>> AppliedIndexes(CancellationToken cancellationToken) =>
        Cluster is { } cluster ? await cluster.AppliedIndexes(cancellationToken) : [(member.Id, replica.State.AppliedIndex)];

    public async Task<Member> Add(IReadOnlyList<string> peerUrls, bool isLearner)
    {
        if (Cluster is not { } cluster)
        {
            // A request that the cluster would reject must not change the engine.
            EtcdException.ThrowIf(UrlComparer.Overlap(peerUrls, PeerUrls) ? EtcdError.PeerUrlExists : null);
            EtcdException.ThrowIf(isLearner && options.MaxLearners == 0 ? EtcdError.TooManyLearners : null);
            cluster = await (growth?.Grow() ?? throw CallErrors.Of(
                StatusCode.Unimplemented,
                "etcdserver: this server cannot take further members while it runs: start it with --engine=raft"));
        }

        return await cluster.Add(peerUrls, isLearner);
    }

    public async Task SetPeerUrls(ulong id, IReadOnlyList<string> peerUrls, Caller caller)
    {
        try
        {
            if (growth is not { HasStarted: true })
            {
                EtcdException.ThrowIf(id == member.Id ? null : EtcdError.MemberNotFound);
                await log.Administer(new PeerUrlsRecord([.. peerUrls]), caller);
            }
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.LeaderChanged && growth is { HasStarted: true })
        {
            // The server's own log has just been closed.
        }

        if (growth is { HasStarted: true })
        {
            var cluster = await growth.Grow();
            await cluster.SetPeerUrls(id, peerUrls, caller);
        }
    }

    public Task Promote(ulong id, CancellationToken cancellationToken) =>
        Cluster?.Promote(id, cancellationToken) ?? throw ErrorFor(id, EtcdError.MemberNotLearner);

    public Task Remove(ulong id) => Cluster?.Remove(id) ?? throw ErrorFor(id, EtcdError.NotEnoughStartedMembers);

    public Task TransferLeadership(ulong id, CancellationToken cancellationToken) =>
        Cluster?.TransferLeadership(id, cancellationToken) ?? throw new EtcdException(EtcdError.BadLeaderTransferee);

    private EtcdException ErrorFor(ulong id, EtcdError ifSelf) => new(id == member.Id ? ifSelf : EtcdError.MemberNotFound);
}
