using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;

namespace Granary.Streams.Hosting;

/// <summary>Fails the start of a silo whose grains declare implicit subscriptions that it would not deliver.</summary>
internal sealed class ImplicitSubscriptionCheck(ImplicitBindings bindings, IServiceProviderIsService services) : IConfigurationValidator
{
    public void ValidateConfiguration()
    {
        if (bindings.All is [var first, ..] && !services.IsService(typeof(SubscriptionRegistry)))
        {
            throw new OrleansConfigurationException(
                $"The grain type {first.Type} subscribes implicitly to '{first.Namespace}', which stores checkpoints under "
                + $"{ReservedKeys.Default.Checkpoints}. To allow that, call AddGranaryDurableSubscriptions() on the silo builder.");
        }
    }
}
