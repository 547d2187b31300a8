using Granary.Orleans;
using Orleans.Streams;

namespace Granary.TestShop.Web;

internal interface ICustomerGrain : IGrainWithStringKey
{
    /// <summary>Saves the customer, and with it the first item of the customer's stream of parcels.</summary>
    Task Register(string email, string[] tags);
}

internal sealed class CustomerGrain([PersistentState("customer")] IPersistentState<Customer> customer, GranaryOutbox outbox)
    : Grain, ICustomerGrain
{
    public Task Register(string email, string[] tags)
    {
        customer.State = new Customer { Email = email, Tags = tags };
        var queues = this.GetStreamProvider(GranaryQueueStreams.ProviderName);
        outbox.Add(queues.GetStream<int>(ParcelGrain.Namespace, this.GetPrimaryKeyString()), 0);
        return customer.WriteStateAsync();
    }
}

[GenerateSerializer]
internal sealed class Customer
{
    [Id(0)]
    public string? Email { get; set; }

    [Id(1)]
    public string[] Tags { get; set; } = [];
}
