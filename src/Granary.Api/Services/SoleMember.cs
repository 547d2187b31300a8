using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>The membership of a server with its own log. It is the only member: it cannot be removed, and no members can be added.</summary>
internal sealed class SoleMember(Replica replica, ICommitLog log, LocalMember member, ApiOptions options) : IMembers
{
    private IReadOnlyList<string> PeerUrls => replica.State.PeerUrls ?? options.AdvertisedPeerUrls;

    public Task<IReadOnlyList<Member>> List(bool mustBeCurrent) => Task.FromResult<IReadOnlyList<Member>>(
        [new Member { ID = member.Id, Name = options.Name, PeerURLs = { PeerUrls }, ClientURLs = { options.AdvertiseClientUrls } }]);

    public Task<Member> Add(IReadOnlyList<string> peerUrls, bool isLearner) => throw (peerUrls.Intersect(PeerUrls).Any()
        ? new EtcdException(EtcdError.PeerUrlExists)
        : CallErrors.Of(StatusCode.Unimplemented, "etcdserver: this server is a cluster of its own and takes no further members: several share a log with --engine=postgres"));

    public Task SetPeerUrls(ulong id, IReadOnlyList<string> peerUrls, Caller caller) =>
        id == member.Id ? log.SetPeerUrls(new PeerUrlsRecord([.. peerUrls]), caller) : throw new EtcdException(EtcdError.MemberNotFound);

    public Task Promote(ulong id, CancellationToken cancellationToken) => throw ErrorFor(id, EtcdError.MemberNotLearner);

    public Task Remove(ulong id) => throw ErrorFor(id, EtcdError.NotEnoughStartedMembers);

    public Task TransferLeadership(ulong id, CancellationToken cancellationToken) => throw new EtcdException(EtcdError.BadLeaderTransferee);

    private EtcdException ErrorFor(ulong id, EtcdError ifSelf) => new(id == member.Id ? ifSelf : EtcdError.MemberNotFound);
}
