using Google.Protobuf;
using Granary.Grains.KeyRanges;
using Granary.Grains.Placement;
using Granary.Grains.Usage;
using Granary.Mvcc.Keys;
using Granary.Storage.Usage;

namespace Granary.Grains.Watches;

/// <summary>Collects the load of this member.</summary>
public sealed class MemberLoads(
    RequestSamples requests, WatchStreams streams, StoreGrainFactory grains, ILocalSiloDetails silo, KeyRangeOptions options)
{
    private const int MaxWatchers = 4096;

    /// <param name="watchedPrefix">The prefix whose watchers to include; null for none.</param>
    public async ValueTask<MemberLoad> OfThisMember(ByteString? watchedPrefix)
    {
        var (samples, isEstimate) = requests.Read();

        // A call would activate the hub, which then checks every commit.
        var watchers = watchedPrefix is null || streams.Count == 0 ? [] : await grains.GetGrain<IWatchHubGrain>(silo.SiloAddress.ToParsableString()).Sample(watchedPrefix);
        return new MemberLoad(samples, isEstimate, watchers, options.QuotaBytes)
        {
            DiskQuotaBytes = options.DiskQuotaBytes(),
            IsQuotaFromDisk = options.IsQuotaFromDisk,
        };
    }

    internal static WatcherSample[] Sample(IEnumerable<KeyRange> watched)
    {
        var reservoir = new Reservoir<ByteString>(MaxWatchers);
        foreach (var keys in watched)
        {
            if (reservoir.TryPick(out var slot))
            {
                reservoir.Set(slot, keys.Start);
            }
        }

        var sampled = reservoir.Read();
        return [.. sampled.Select(key => new WatcherSample(SampledVersion.Shorten(key.Span), (double)reservoir.Seen / sampled.Count))];
    }
}
