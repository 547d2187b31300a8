using System.Globalization;
using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Storage.Replicas.Views;

namespace Granary.Api.Usage;

/// <summary>Names what fills the store, for a log line. It uses only the samples, so it is quick, and it names no whole key.</summary>
internal static class LargestPrefixes
{
    private const int Count = 5;

    // Enough to tell Kubernetes' resources apart, such as /registry/events/.
    private const int Depth = 2;

    public static string Describe(StoreSizes sizes)
    {
        var table = new UsageTable(new PrefixGrouping(ByteString.Empty, Depth));
        table.AddSizes(sizes.Live(ByteString.Empty), sizes.History(ByteString.Empty), static _ => true);
        var largest = table.Rows.OrderByDescending(static row => row.LiveBytes + row.HistoryBytes).Take(Count)
            .Select(static row => string.Create(CultureInfo.InvariantCulture, $"{KeyText.Quoted(row.Prefix)} (about {row.LiveBytes:0} bytes live and {row.HistoryBytes:0} of history)"));
        return string.Join(", ", largest.DefaultIfEmpty("not known yet"));
    }
}
