using Granary.Client;
using Granary.Orleans;

namespace Granary.Samples.JobServer;

/// <summary>
/// Processes the job whose key maps to this grain: <c>jobs/a</c> becomes <c>done/a</c>. The implicit subscription activates the grain for
/// every change since the server first started.
/// </summary>
[ImplicitGranarySubscription(Jobs)]
internal sealed class JobGrain(IGranaryClient client) : Grain, IGranarySubscriber
{
    private const string Jobs = "jobs/";

    public async Task OnChangesAsync(GranaryChanges changes)
    {
        foreach (var change in changes.Events.Where(static change => !change.IsDeletion))
        {
            await Do(change.KeyValue);
        }
    }

    // The condition makes this idempotent, because a change may be delivered more than once.
    private Task<TxnResult> Do(KeyValue job) => client.Txn()
        .If(When.ModRevision(job.Key) == job.ModRevision)
        .Then(Op.Delete(job.Key), Op.Put("done/" + job.Key.ToString()[Jobs.Length..], job.Value.ToString().ToUpperInvariant()))
        .CommitAsync();
}
