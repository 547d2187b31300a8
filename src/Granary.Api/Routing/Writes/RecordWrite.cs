using Granary.Mvcc.Auth;
using Granary.Replication.Roles;
using Granary.Storage.Replicas.Outcomes;

namespace Granary.Api.Routing.Writes;

/// <summary>A change of alarms, users, limits or ranges. Its response is a log index that includes the change.</summary>
internal sealed class RecordWrite(Func<Leader, Caller, ValueTask<long>> send) : ILeaderWrite<long>
{
    public ValueTask<long> Send(Leader leader, Caller caller) => send(leader, caller);

    public long Rebuild(AppliedWrite applied) => applied.Index;
}
