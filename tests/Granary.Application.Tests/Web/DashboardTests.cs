using System.Net.Http.Json;
using Microsoft.AspNetCore.Builder;
using Orleans.Dashboard;

namespace Granary.Application.Tests.Web;

public sealed class DashboardTests : WebTest
{
    [Fact]
    public async Task Orleans_dashboard_lists_the_grain_types_of_the_application_and_none_of_the_store()
    {
        var app = await Start(static silo => silo.UseGranary().AddDashboard());
        using var http = new HttpClient { BaseAddress = new Uri(app.Urls.Single()) };

        var types = await http.GetFromJsonAsync<string[]>("/dashboard/GrainTypes", Cancellation);

        Assert.Contains("Granary.TestShop.CartGrain", types!);
        Assert.All(types!, static type => Assert.DoesNotMatch(@"^Granary\.(Grains|Hosting)\.", type));
    }

    protected override void MapMore(WebApplication app) => app.MapOrleansDashboard("/dashboard");
}
