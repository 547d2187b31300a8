using Granary.Api.Traffic;
using Granary.Hosting.Listening;
using Granary.Replication.Raft.Wire;

namespace Granary.Hosting.NamedStores.Replicas;

/// <summary>The traffic of one open replica: its totals for the metrics, and its recent rates for the listing.</summary>
internal sealed class ReplicaTraffic(StoreTraffic calls, TrafficCounter connections, TimeProvider time)
{
    // The members' surveys ask at least this often, so a rate covers up to twice this time.
    private static readonly TimeSpan SampleInterval = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private Sample _older = new(time.GetTimestamp(), new ReplicaLoad());
    private Sample? _newer;

    public StoreTraffic Calls => calls;

    public long SentBytes => connections.SentBytes;

    public ReplicaLoad PerSecond()
    {
        lock (_gate)
        {
            var totals = new ReplicaLoad
            {
                Requests = calls.Requests,
                WrittenBytes = calls.WrittenBytes,
                SentBytes = SentBytes,
                Delayed = calls.Delayed,
                Rejected = calls.Rejected,
            };
            if (time.GetElapsedTime((_newer ?? _older).Timestamp) >= SampleInterval)
            {
                _older = _newer ?? _older;
                _newer = new Sample(time.GetTimestamp(), totals);
            }

            var seconds = Math.Max(1, time.GetElapsedTime(_older.Timestamp).TotalSeconds);
            var before = _older.Totals;
            return new ReplicaLoad
            {
                Requests = (totals.Requests - before.Requests) / seconds,
                WrittenBytes = (totals.WrittenBytes - before.WrittenBytes) / seconds,
                SentBytes = (totals.SentBytes - before.SentBytes) / seconds,
                Delayed = (totals.Delayed - before.Delayed) / seconds,
                Rejected = (totals.Rejected - before.Rejected) / seconds,
            };
        }
    }

    private sealed record Sample(long Timestamp, ReplicaLoad Totals);
}
