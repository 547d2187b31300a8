using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Membership;
using Granary.Api.Routing;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>The Cluster service.</summary>
/// <remarks>
/// Only a change's read barrier has the request timeout. The engine bounds the change itself, and the first one at a single server also
/// converts its log, which takes as long as it needs.
/// </remarks>
internal sealed class ClusterService(Callers callers, ReadBarrier barrier, LocalMember member, IMembers members, RequestDeadlines deadlines)
{
    public async Task<MemberListResponse> MemberList(MemberListRequest request, CallContext call)
    {
        if (request.Linearizable)
        {
            await barrier.Pass(call.Deadline);
        }

        callers.User(call);
        return new MemberListResponse { Header = member.Complete(new ResponseHeader()), Members = { await members.List(request.Linearizable) } };
    }

    public async Task<MemberAddResponse> MemberAdd(MemberAddRequest request, CallContext call)
    {
        EtcdException.ThrowIf(request.PeerURLs.Count == 0 || !request.PeerURLs.All(IsPeerUrl) ? EtcdError.BadMemberUrls : null);
        callers.Admin(call);
        Member? added = null;
        var all = await Change(async () => added = await members.Add(request.PeerURLs, request.IsLearner), call);
        return new MemberAddResponse { Header = member.Complete(new ResponseHeader()), Member = added, Members = { all } };
    }

    public async Task<MemberRemoveResponse> MemberRemove(MemberRemoveRequest request, CallContext call)
    {
        callers.Admin(call);
        var all = await Change(() => members.Remove(request.ID), call);
        return new MemberRemoveResponse { Header = member.Complete(new ResponseHeader()), Members = { all } };
    }

    public async Task<MemberUpdateResponse> MemberUpdate(MemberUpdateRequest request, CallContext call)
    {
        var caller = callers.Admin(call);
        var all = await Change(() => members.SetPeerUrls(request.ID, request.PeerURLs, caller), call);
        return new MemberUpdateResponse { Header = member.Complete(new ResponseHeader()), Members = { all } };
    }

    public async Task<MemberPromoteResponse> MemberPromote(MemberPromoteRequest request, CallContext call)
    {
        callers.Admin(call);
        var all = await Change(() => members.Promote(request.ID, call.CancellationToken), call);
        return new MemberPromoteResponse { Header = member.Complete(new ResponseHeader()), Members = { all } };
    }

    // Accepts only a scheme, a host and a port.
    private static bool IsPeerUrl(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme is "http" or "https" && url.AbsolutePath == "/" && !text.EndsWith('/')
        && text.LastIndexOf(':') > text.LastIndexOf('/') && url.Host.Length > 0;

    // Returns the members after the change.
    private async Task<IReadOnlyList<Member>> Change(Func<Task> change, CallContext call)
    {
        await deadlines.Run(barrier.Pass, call.CancellationToken);
        await change();
        return await members.List(mustBeCurrent: true);
    }
}
