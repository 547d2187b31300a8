using Granary.Log;
using Granary.Replication.Engines;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;

namespace Granary.Replication.Transitions;

/// <summary>Erases the log of a single server, and after it has grown into a cluster, that of the member.</summary>
public sealed class StandaloneErasure(IRecordLog records, Replica replica, ClusterTimes times, TimeProvider time) : ILogErasure
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    private volatile ILogErasure? _replicated;

    public void ContinueAs(ILogErasure replicated) => _replicated = replicated;

    public Task Erase(ReplicaState state, CancellationToken cancellationToken) =>
        _replicated?.Erase(state, cancellationToken) ?? Task.Run(() => EraseOwn(cancellationToken), cancellationToken);

    private async Task EraseOwn(CancellationToken cancellationToken)
    {
        var last = await records.BeginErasure().WaitAsync(cancellationToken);

        // The last records are durable before they are applied.
        var start = time.GetTimestamp();
        while (replica.State.AppliedIndex < last && time.GetElapsedTime(start) < times.RequestTimeout)
        {
            await Task.Delay(PollInterval, time, cancellationToken);
        }

        records.Recycle(replica.Flush());
        if (!records.HasRecycled(last))
        {
            throw new IOException("The old segments of the log could not be released. Check the disk, and try again.");
        }
    }
}
