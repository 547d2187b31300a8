using Granary.Api.Routing;
using Granary.Mvcc;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Storage.Replicas;

namespace Granary.Api.Membership;

/// <summary>The membership of a server with its own log. It cannot be removed, and it becomes a member of a Raft cluster when another member is added.</summary>
internal sealed class SoleMember(Replica replica, ICommitLog log, LocalMember member, IClusterGrowth growth, IBoundPorts ports, ApiOptions options) : IMembers
{
    private readonly Lock _gate = new();
    private volatile Member? _added;

    public int Version => ClusterVersion.Supported;

    private IReadOnlyList<string> PeerUrls => replica.State.PeerUrls ?? options.AdvertisedPeerUrls;

    public Task<IReadOnlyList<Member>> List(bool mustBeCurrent)
    {
        var self = new Member { ID = member.Id, Name = options.Name, PeerURLs = { PeerUrls }, ClientURLs = { options.AdvertiseClientUrls.Select(ports.WithBoundPort) } };
        return Task.FromResult<IReadOnlyList<Member>>(_added is { } added ? [.. new[] { self, added }.OrderBy(static one => one.ID)] : [self]);
    }

    public Task<IReadOnlyList<(ulong Id, long Index)>> AppliedIndexes(CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<(ulong, long)>>([(member.Id, replica.State.AppliedIndex)]);

    public Task<Member> Add(IReadOnlyList<string> peerUrls, bool isLearner)
    {
        lock (_gate)
        {
            EtcdException.ThrowIf(UrlComparer.Overlap(peerUrls, PeerUrls) ? EtcdError.PeerUrlExists : null);
            EtcdException.ThrowIf(isLearner && options.MaxLearners == 0 ? EtcdError.TooManyLearners : null);
            EtcdException.ThrowIf(_added is null ? null : EtcdError.Stopped);
            var added = new RegisteredMember(RandomId.New(), "", [.. peerUrls], [], "", "", isLearner);
            growth.Grow(added);
            return Task.FromResult(_added = new Member { ID = added.Id, PeerURLs = { peerUrls }, IsLearner = isLearner });
        }
    }

    public Task SetPeerUrls(ulong id, IReadOnlyList<string> peerUrls, Caller caller) =>
        id == member.Id ? log.Administer(new PeerUrlsRecord([.. peerUrls]), caller) : throw new EtcdException(EtcdError.MemberNotFound);

    public Task Promote(ulong id, CancellationToken cancellationToken) => throw ErrorFor(id, EtcdError.MemberNotLearner);

    public Task Remove(ulong id) => throw ErrorFor(id, EtcdError.NotEnoughStartedMembers);

    public Task TransferLeadership(ulong id, CancellationToken cancellationToken) => throw new EtcdException(EtcdError.BadLeaderTransferee);

    private EtcdException ErrorFor(ulong id, EtcdError ifSelf) => new(id == member.Id ? ifSelf : id == _added?.ID ? EtcdError.Stopped : EtcdError.MemberNotFound);
}
