using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Grains.Usage;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos.Admin;
using Granary.Storage.Replicas;
using Granary.Storage.Usage;
using Grpc.Core;

namespace Granary.Api.Usage;

/// <summary>Builds the response to a usage request. Every figure sums only the keys that the caller may read.</summary>
internal static class UsageReport
{
    private const int DefaultLimit = 20;
    private const int MaxLimit = 1000;

    /// <exception cref="Mvcc.Errors.EtcdException">The request is not valid.</exception>
    public static void Check(UsageRequest request)
    {
        var problem = request.Prefix.Length >= SampledVersion.MaxKeyBytes ? $"the prefix of a usage report may have at most {SampledVersion.MaxKeyBytes - 1} bytes"
            : request.Depth < 0 ? "the depth of a usage report must not be negative"
            : request.Limit is < 0 or > MaxLimit ? $"the limit of a usage report must be from 0 to {MaxLimit}"
            : !Enum.IsDefined(request.Order) ? "the order of a usage report is unknown"
            : null;
        if (problem is not null)
        {
            throw CallErrors.Of(StatusCode.InvalidArgument, $"granary: {problem}");
        }
    }

    /// <summary>Builds the response, without its header. It takes up to a few tenths of a second.</summary>
    public static UsageResponse Build(UsageRequest request, Caller caller, Replica replica, ClusterLoad load)
    {
        using var view = replica.View();
        var access = Access.Of(view.Auth, caller);
        var limit = request.Limit == 0 ? DefaultLimit : request.Limit;
        var table = new UsageTable(new PrefixGrouping(request.Prefix, Math.Max(1, request.Depth)));
        var isScanning = !replica.Sizes.IsComplete;
        var history = replica.Sizes.History(request.Prefix);
        table.AddSizes(replica.Sizes.Live(request.Prefix), history, IsVisible);
        table.Count(view, access.IsFree ? null : key => access.Read(key, ByteString.Empty) is null);

        var requests = load.Requests.Where(sample => sample.Key is not null && IsVisible(sample.Key)).ToList();
        foreach (var sample in requests)
        {
            var row = table.RowOf(sample.Key!.Span);
            row.Reads += sample.Reads;
            row.Writes += sample.Writes;
        }

        foreach (var watcher in load.Watchers.Where(watcher => IsVisible(watcher.Key)))
        {
            table.RowOf(watcher.Key.Span).Watchers += watcher.Count;
        }

        var rows = table.Rows.OrderByDescending(row => row.FigureOf(request.Order)).ThenBy(static row => row.Prefix, KeyComparer.Instance).ToList();
        var total = new UsageRow(request.Prefix, isDirect: false) { IsLiveEstimated = table.MayLackKeys };
        rows.ForEach(total.Add);

        // A bulk deletion reaches the history during its cleanup.
        var isHistoryEstimated = !history.IsExact || view.HasUnfinishedDeletion;
        var areWatchersEstimated = load.Watchers.Any(static watcher => watcher.Count > 1);
        var clients = (request.Prefix.IsEmpty ? load.Requests : requests).Where(sample => access.IsFree || sample.User == caller.User).ToList();
        return new UsageResponse
        {
            Total = ToMessage(total),
            Prefixes = { rows.Take(limit).Select(ToMessage) },
            OmittedPrefixes = Math.Max(0, rows.Count - limit),
            HotKeys = { HotKeys(requests).Take(limit) },
            Users = { Busiest(clients, static sample => sample.User).Take(limit) },
            Addresses = { Busiest(clients, static sample => sample.Address).Take(limit) },
            Coverage = load.ToCoverage(isScanning),
        };

        // A sampled key that is cut off stands for any key that starts with it.
        bool IsVisible(ByteString key) =>
            key.Span.StartsWith(request.Prefix.Span)
            && access.Read(key, key.Length < SampledVersion.MaxKeyBytes ? ByteString.Empty : KeyRange.OfPrefix(key).End) is null;

        PrefixUsage ToMessage(UsageRow row) => new()
        {
            Prefix = row.Prefix,
            Direct = row.IsDirect,
            Keys = (long)Math.Round(row.Keys),
            LiveBytes = (long)Math.Round(row.LiveBytes),
            LiveEstimated = row.IsLiveEstimated,
            HistoryBytes = (long)Math.Round(row.HistoryBytes),
            HistoryEstimated = isHistoryEstimated,
            ReadsPerSecond = ClusterLoad.Round(row.Reads),
            WritesPerSecond = ClusterLoad.Round(row.Writes),
            Watchers = (long)Math.Round(row.Watchers),
            WatchersEstimated = areWatchersEstimated,
        };
    }

    private static IEnumerable<KeyLoad> HotKeys(List<RequestSample> requests) => requests
        .GroupBy(static sample => sample.Key!, KeyComparer.Instance)
        .Select(static samples => new KeyLoad
        {
            Key = samples.Key,
            ReadsPerSecond = ClusterLoad.Round(samples.Sum(static sample => sample.Reads)),
            WritesPerSecond = ClusterLoad.Round(samples.Sum(static sample => sample.Writes)),
        })
        .OrderByDescending(static key => key.ReadsPerSecond + key.WritesPerSecond).ThenBy(static key => key.Key, KeyComparer.Instance);

    private static IEnumerable<ClientLoad> Busiest(List<RequestSample> requests, Func<RequestSample, string?> nameOf) => requests
        .GroupBy(nameOf).Where(static samples => samples.Key is not null)
        .Select(static samples => new ClientLoad { Name = samples.Key, RequestsPerSecond = ClusterLoad.Round(samples.Sum(static sample => sample.Rate)) })
        .OrderByDescending(static client => client.RequestsPerSecond).ThenBy(static client => client.Name, StringComparer.Ordinal);
}
