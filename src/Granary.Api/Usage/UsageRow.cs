using Google.Protobuf;
using Granary.Mvcc.Limits;
using Granary.Protos.Admin;

namespace Granary.Api.Usage;

/// <summary>The figures of one row of a usage report, while they are summed.</summary>
internal sealed class UsageRow(ByteString prefix, bool isDirect)
{
    public ByteString Prefix => prefix;

    /// <summary>Whether it has only the keys with no further '/'. Those are not adjacent in key order.</summary>
    public bool IsDirect => isDirect;

    public double Keys { get; set; }

    public double LiveBytes { get; set; }

    public bool IsLiveEstimated { get; set; }

    public double HistoryBytes { get; set; }

    public double Reads { get; set; }

    public double Writes { get; set; }

    public double Watchers { get; set; }

    /// <summary>The keys and bytes that an exact count has found so far.</summary>
    public DataSize Counted { get; set; }

    public bool IsEmpty => Keys + HistoryBytes + Reads + Writes + Watchers == 0;

    public double FigureOf(UsageRequest.Types.Order order) => order switch
    {
        UsageRequest.Types.Order.Keys => Keys,
        UsageRequest.Types.Order.LiveBytes => LiveBytes,
        UsageRequest.Types.Order.HistoryBytes => HistoryBytes,
        UsageRequest.Types.Order.Reads => Reads,
        UsageRequest.Types.Order.Writes => Writes,
        UsageRequest.Types.Order.Watchers => Watchers,
        _ => LiveBytes + HistoryBytes,
    };

    public void Add(UsageRow other)
    {
        Keys += other.Keys;
        LiveBytes += other.LiveBytes;
        IsLiveEstimated |= other.IsLiveEstimated;
        HistoryBytes += other.HistoryBytes;
        Reads += other.Reads;
        Writes += other.Writes;
        Watchers += other.Watchers;
    }
}
