using Granary.Grains.Usage;
using Granary.Protos.Admin;

namespace Granary.Api.Usage;

/// <summary>The sampled requests and watchers of all members.</summary>
/// <param name="Members">The load of each member that responded.</param>
/// <param name="Missing">The names of the others.</param>
internal sealed record ClusterLoad(IReadOnlyList<MemberLoad> Members, IReadOnlyList<string> Missing)
{
    public IEnumerable<RequestSample> Requests => Members.SelectMany(static member => member.Requests);

    public IEnumerable<WatcherSample> Watchers => Members.SelectMany(static member => member.Watchers);

    /// <summary>Rounds a rate for a response.</summary>
    public static double Round(double rate) => Math.Round(rate, 2);

    public Coverage ToCoverage(bool isScanning) => new()
    {
        Scanning = isScanning,
        RatesEstimated = Members.Any(static member => member.IsEstimate),
        RateWindowSeconds = RequestSamples.WindowSeconds,
        MissingMembers = { Missing },
    };
}
