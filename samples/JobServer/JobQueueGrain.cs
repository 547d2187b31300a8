using Granary.Client;

namespace Granary.Samples.JobServer;

/// <summary>Stores each job under a new ID that starts with the queue's name.</summary>
internal sealed class JobQueueGrain(IGranaryClient client) : Grain, IJobQueueGrain
{
    public async Task<string> Submit(string text, CancellationToken cancellationToken)
    {
        var id = $"{this.GetPrimaryKeyString()}-{Guid.NewGuid():N}";
        await client.PutAsync("jobs/" + id, text, cancellationToken: cancellationToken);
        return id;
    }
}
