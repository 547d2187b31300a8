using Granary.Streams.Registry;

namespace Granary.Streams.Delivery;

/// <summary>The progress of a subscription at one moment.</summary>
/// <param name="Pending">The first revision that may have an unacknowledged event.</param>
/// <param name="IsOrphaned">Whether no active silo has the subscriber's grain type.</param>
internal readonly record struct SubscriptionState(
    Subscription Subscription, long Pending, DeliveryFailure? Failure, bool IsOrphaned = false);
