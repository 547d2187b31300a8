using Granary.Grains.Placement;
using Granary.Protos.Admin;
using Granary.Streams.Delivery;
using Microsoft.Extensions.DependencyInjection;
using Orleans.GrainDirectory;

namespace Granary.Grains.Subscriptions;

/// <summary>Gives other members access to this silo's delivery agent. It is called only on silos that have one.</summary>
[SiloPlacement, GrainDirectory(KeyedGrainDirectory.OfSilos), GrainType(TypeName)]
internal sealed class SubscriptionAdminGrain : Grain, ISubscriptionAdminGrain
{
    public const string TypeName = "granary-subscription-admin";

    private DeliveryAgent Agent => ServiceProvider.GetRequiredService<RunningAgent>().Agent
        ?? throw new OrleansException("The application of this member is starting or stopping.");

    public Task<SubscriptionListResponse> List(SubscriptionListRequest request, string member) =>
        Task.FromResult(Agent.Report().List(request, member));

    public Task<bool> Skip(SubscriptionSkipRequest request) => Task.FromResult(Agent.Skip(request));
}
