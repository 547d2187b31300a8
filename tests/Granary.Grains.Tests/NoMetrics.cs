using Granary.Grains.KeyRanges;
using Granary.Grains.Leases;
using Granary.Grains.Watches;
using Granary.Storage.Replicas.Views;

namespace Granary.Grains.Tests;

/// <summary>Metrics for parts that are tested outside a server.</summary>
internal static class NoMetrics
{
    public static KeyRangeMetrics KeyRanges { get; } = new(NullMeterFactory.Instance);

    public static LeaseMetrics Leases { get; } = new(NullMeterFactory.Instance);

    public static WatchMetrics Watches { get; } = new(NullMeterFactory.Instance);
}
