using Granary.Protos.Admin;

namespace Granary.Grains.Subscriptions;

/// <summary>One silo's failing and lagging subscriptions, the prefix under which it looks for skips, and the lease of both.</summary>
public sealed record StoredReport(SubscriptionListResponse List, string Skips, long Lease)
{
    /// <summary>Whether the silo has the failure that a skip names.</summary>
    public bool HasFailure(SubscriptionSkipRequest skip) => List.Subscriptions.Any(one =>
        one.Failures > 0 && one.Subscriber == skip.Subscriber && one.Revision == skip.Revision
        && (skip.Id.Length == 0 || one.Id == Guid.Parse(skip.Id).ToString("N")));
}
