using Granary.Upgrade.Fixtures;

namespace Granary.Application.Tests.Support;

/// <summary>Runs today's shop, with <c>UseGranary()</c>, on the data of a release.</summary>
internal static class ReleasedShop
{
    /// <summary>Returns the release and the name of each fixture that has one of the names.</summary>
    public static TheoryData<string, string> Named(params string[] names) =>
        [.. Fixture.All.Where(fixture => names.Contains(fixture.Name)).Select(static fixture => (fixture.Release, fixture.Name))];

    public static TestSupport.Server NewServer() => TestSupport.Server.NotStarted(Product.Granary, FixtureFlags.Embedded);

    /// <summary>Extracts a fixture, and makes the server's next start run the shop on it.</summary>
    public static ShopInstance Prepare(TestSupport.Server server, Fixture fixture)
    {
        fixture.ExtractTo(server.Home);
        var shop = FixtureWebShop.AsShop(server, ShopCluster.Program, TestContext.Current.CancellationToken);

        // An application that ran in the store's silo keeps its directory, and takes that silo's service ID.
        if (fixture.Name is Fixture.Application or Fixture.HostedHandles)
        {
            server.Flags.Add($"--name={TestSupport.Server.Name}");
            server.Flags.Add($"--data-dir={server.DataDirectory}");
            server.Variables["Orleans__ServiceId"] = "granary";
        }

        return shop;
    }
}
