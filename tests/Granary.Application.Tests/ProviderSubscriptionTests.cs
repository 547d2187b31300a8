using Granary.Client;
using Granary.Orleans;
using Granary.Server;
using Granary.TestShop.Web;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Application.Tests;

/// <summary>The implicit subscriptions of Granary.Orleans in a <see cref="GranaryHost"/> follow the store of its client.</summary>
public sealed class ProviderSubscriptionTests : EmbeddedTest
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task They_need_no_other_call_and_read_the_store_of_the_client(bool isSeparate)
    {
        await using var separate = isSeparate ? await TestSupport.Server.Start(Product.Granary, Cancellation) : null;
        await using var host = await GranaryHost.StartAsync(NewServer(), Configure, Cancellation);

        await StoreOf(host).PutAsync("orders/1", "", cancellationToken: Cancellation);

        await AwaitKey(host, "billed/1");

        void Configure(ISiloBuilder silo)
        {
            silo.WithoutShipments().AddGranaryImplicitSubscriptions();
            if (separate is null)
            {
                silo.AddGranaryClient();
            }
            else
            {
                silo.Services.AddGranaryClient(client => client.Endpoints.Add(separate.Address));
            }
        }
    }
}
