using System.Diagnostics;
using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Usage;

namespace Granary.Grains.Usage;

/// <summary>What a range's grain spends its time on. The grain records, and the balancer reads from another thread.</summary>
internal sealed class RangeActivity
{
    private const int Samples = 256;

    private static readonly TimeSpan MaxTxnAge = TimeSpan.FromHours(1);

    private readonly Reservoir<WriteSample> _writes = new(Samples);

    // Sampled separately, so that many puts do not hide the keys that txns use together.
    private readonly Reservoir<WriteSample> _txns = new(Samples);
    private long _busyTicks;
    private long _reportedTicks;

    /// <summary>Recent writes of all kinds.</summary>
    public List<WriteSample> Writes => _writes.Read();

    /// <summary>Recent txns and deletions.</summary>
    public List<WriteSample> Txns => _txns.Read().FindAll(static txn => Stopwatch.GetElapsedTime(txn.Timestamp) < MaxTxnAge);

    /// <param name="request">The write.</param>
    /// <param name="ticks">The stopwatch ticks that its evaluation took.</param>
    /// <param name="now">The stopwatch timestamp.</param>
    public void Record(IMessage request, long ticks, long now)
    {
        Volatile.Write(ref _busyTicks, _busyTicks + ticks);
        if (request is LeaseGrantRequest or LeaseRevokeRequest)
        {
            return;
        }

        Offer(_writes, request, ticks, now);
        if (request is not PutRequest)
        {
            Offer(_txns, request, ticks, now);
        }
    }

    /// <summary>Returns the time spent evaluating since the last call, and lets newer samples replace the current ones.</summary>
    public TimeSpan NextPeriod()
    {
        _writes.Age();
        _txns.Age();
        var before = _reportedTicks;
        _reportedTicks = Volatile.Read(ref _busyTicks);
        return Stopwatch.GetElapsedTime(before, _reportedTicks);
    }

    /// <summary>Frees the samples.</summary>
    public void Clear()
    {
        _writes.Clear();
        _txns.Clear();
    }

    private static void Offer(Reservoir<WriteSample> samples, IMessage request, long ticks, long now)
    {
        if (samples.TryPick(out var slot) && RequestKeys.Of(request) is { Count: > 0 } all)
        {
            var first = all.MinBy(static range => range.Keys.Start, KeyComparer.Instance).Keys.Start;

            // The end of a single key is a copy, so only that of the last one is made.
            var last = all.MaxBy(static range => range.Keys.IsSingleKey ? range.Keys.Start : range.Keys.End, KeyComparer.Instance).Keys;
            var end = all.Exists(static range => range.Keys.IsOpenEnded) ? null : last.ExclusiveEnd();
            samples.Set(
                slot, new WriteSample(SampledVersion.Shorten(first.Span), end is null ? null : SampledVersion.Shorten(end.Span), Stopwatch.GetElapsedTime(0, ticks), now));
        }
    }
}
