using Granary.Protos.Admin;

namespace Granary.Grains.Subscriptions;

/// <summary>Administers the durable subscriptions that one silo delivers. Its key is the silo's address.</summary>
[Alias("Granary.ISubscriptionAdminGrain")]
public interface ISubscriptionAdminGrain : IGrainWithStringKey
{
    /// <summary>Lists the subscriptions under the name of the silo's member. The request must have a limit.</summary>
    [Alias("List")]
    Task<SubscriptionListResponse> List(SubscriptionListRequest request, string member);

    /// <summary>Drops a revision from a grain's deliveries that are failing at it. Returns false if the silo has none.</summary>
    [Alias("Skip")]
    Task<bool> Skip(SubscriptionSkipRequest request);
}
