using Microsoft.Extensions.Hosting;
using Orleans.Hosting;
using Orleans.Storage;

// Outside Granary's namespaces, as an application is.
namespace Application;

public sealed class WithoutUsingTests
{
    [Fact]
    public void A_storage_is_added_with_and_without_the_using_directive()
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);

        builder.UseOrleans(static silo => CallsWithUsing.Add(silo.AddGranaryGrainStorage("a").AddGranaryGrainStorageAsDefault()));

        var storages = builder.Services.Where(static service => service.IsKeyedService && service.ServiceType == typeof(IGrainStorage));
        Assert.Equal(["a", "Default", "b", "c"], storages.Select(static storage => storage.ServiceKey));
    }
}
