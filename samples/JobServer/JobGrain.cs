using Granary.Client;
using Granary.Streams;
using Orleans.Streams;
using Orleans.Streams.Core;
using EventType = Granary.Protos.Event.Types.EventType;

namespace Granary.Samples.JobServer;

/// <summary>
/// Processes the job whose key maps to this grain: <c>jobs/a</c> becomes <c>done/a</c>. The implicit subscription activates the grain for
/// every change since the application first started.
/// </summary>
[ImplicitStreamSubscription(CommitStream.KeysUnder + Jobs)]
internal sealed class JobGrain(IGranaryClient client) : Grain, IGrainWithStringKey, IStreamSubscriptionObserver, IAsyncObserver<Commit>
{
    private const string Jobs = "jobs/";

    private string Id => this.GetPrimaryKeyString();

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<Commit>().ResumeAsync(this);

    public async Task OnNextAsync(Commit item, StreamSequenceToken? token = null)
    {
        foreach (var change in item.Events.Where(static change => change.Type == EventType.Put))
        {
            await Complete(change.Kv.Value.ToStringUtf8(), item.Revision);
        }
    }

    // The job's event was compacted before it was delivered, so the job is read from the store.
    public async Task OnErrorAsync(Exception ex)
    {
        if (await client.GetAsync(Jobs + Id) is { } job)
        {
            await Complete(job.Value.ToString(), job.ModRevision);
        }
    }

    // The condition makes this idempotent, because a commit may be delivered more than once.
    private Task<TxnResult> Complete(string text, long revision) => client.Txn()
        .If(When.ModRevision(Jobs + Id) == revision)
        .Then(Op.Delete(Jobs + Id), Op.Put("done/" + Id, text.ToUpperInvariant()))
        .CommitAsync();
}
