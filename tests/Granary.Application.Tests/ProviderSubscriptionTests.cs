using Granary.Client;
using Granary.Orleans;
using Granary.Streams;
using Granary.Upgrade.Fixtures;
using Microsoft.Extensions.DependencyInjection;
using static Granary.Upgrade.Fixtures.FixtureHandles;

namespace Granary.Application.Tests;

/// <summary>A silo with only the providers of Granary.Orleans continues the subscriptions of a release.</summary>
public sealed class ProviderSubscriptionTests : WebTest
{
    public static TheoryData<string, string> Fixtures => ReleasedShop.Named(Fixture.Handles);

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Its_implicit_and_explicit_subscriptions_receive_the_undelivered_changes(string release, string name)
    {
        await using var server = ReleasedShop.NewServer();
        new Fixture(release, name).ExtractTo(server.Home);
        server.Flags.Add($"--data-dir={Path.Combine(server.Home, ".granary", "default")}");
        server.Flags.Add("--name=default");
        await server.StartAgain(Cancellation);

        var app = await Start(silo =>
        {
            silo.Services.AddGranaryClient(client => client.Endpoints.Add(server.Address)).AddHealthChecks();
            silo.UseGranaryClustering().AddGranaryGrainStorageAsDefault().AddGranaryDurableSubscriptions();
        });

        await AwaitKey(app, $"billed/{PendingOrder}");
        await AwaitKey(app, $"amended/{PendingOrder}");
        await AwaitKey(app, $"listed/{PendingPrice}");
        await Stop(app);
    }
}
