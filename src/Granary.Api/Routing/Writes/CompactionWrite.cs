using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas.Outcomes;

namespace Granary.Api.Routing.Writes;

/// <summary>A compaction, which goes to the keyspace grain.</summary>
internal sealed class CompactionWrite(GrainRouter router, CompactionRequest request, CancellationToken cancellationToken)
    : ILeaderWrite<CompactionResponse>
{
    public ValueTask<CompactionResponse> Send(Leader leader, Caller caller) =>
        router.Keyspace(leader).Compact(request, caller, cancellationToken);

    public CompactionResponse Rebuild(AppliedWrite applied) => new() { Header = applied.NewHeader() };
}
