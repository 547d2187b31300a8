using System.Diagnostics.Metrics;

namespace Granary.Streams.Subscribers;

/// <summary>Counts the batches of the watch stream under the name and labels that Orleans uses for a pulling agent's reads.</summary>
/// <remarks>The metric is released, and a cluster that hosts only the store has no agent that would export it.</remarks>
internal sealed class WatchStreamMetrics(IMeterFactory meters)
{
    private static readonly KeyValuePair<string, object?> Provider = new("provider", CommitStream.WatchProviderName);
    private static readonly KeyValuePair<string, object?> Queue = new("queue", "commits-0-0x00000000");

    private readonly Counter<int> _batches =
        meters.Create("Microsoft.Orleans").CreateCounter<int>("orleans-streams-persistent-stream-messages-read");

    public void CountBatch() => _batches.Add(1, Provider, Queue);
}
