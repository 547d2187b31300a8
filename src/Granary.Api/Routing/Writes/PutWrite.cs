using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas.Outcomes;

namespace Granary.Api.Routing.Writes;

/// <summary>A put, which goes to the range of its key.</summary>
internal sealed class PutWrite(GrainRouter router, PutRequest request, CancellationToken cancellationToken) : IKeyWrite<PutResponse>
{
    public ValueTask<PutResponse?> Send(Leader leader, Caller caller) =>
        router.Writer(leader, request.Key).Put(request, caller, cancellationToken)!;

    public PutResponse Rebuild(AppliedWrite applied) => applied.Replay().Put(request);

    public ResponseHeader HeaderOf(PutResponse response) => response.Header;
}
