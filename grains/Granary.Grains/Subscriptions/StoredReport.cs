using Granary.Protos.Admin;

namespace Granary.Grains.Subscriptions;

/// <summary>One silo's failing and lagging subscriptions, the prefix under which it looks for skips, and the lease of both.</summary>
public sealed record StoredReport(SubscriptionListResponse List, string Skips, long Lease);
