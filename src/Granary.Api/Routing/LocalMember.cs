using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;

namespace Granary.Api.Routing;

/// <summary>The identity of this member: the IDs and the term that every response header carries.</summary>
internal sealed class LocalMember(Replica replica, ILeadership leadership)
{
    /// <summary>Completes a response header whose revision is already set.</summary>
    public ResponseHeader Complete(ResponseHeader header)
    {
        var state = replica.State;
        header.ClusterId = state.ClusterId;
        header.MemberId = leadership.MemberId;
        header.RaftTerm = (ulong)state.Term;
        return header;
    }

    /// <summary>The header for a response that reads nothing else from the store.</summary>
    public ResponseHeader NewHeader() => Complete(new ResponseHeader { Revision = replica.State.Revision });

    public ulong Id => leadership.MemberId;
}
