using Granary.TestSupport;
using ServerProcess = Granary.TestSupport.Server;

namespace Granary.Server.Tests.Releases;

/// <summary>A server process with the embedded engine and all optional routes and metrics, shared by the route and metric tests.</summary>
[CollectionDefinition(Collection)]
public sealed class EmbeddedServerFixture : ICollectionFixture<EmbeddedServerFixture>, IAsyncLifetime
{
    public const string Collection = "released routes and metrics";

    public ServerProcess Server { get; } = CreateServer("--engine=embedded", "--enable-grain-dashboard");

    /// <summary>Creates a server that exports all metrics, without starting it.</summary>
    public static ServerProcess CreateServer(params string[] flags)
    {
        var server = ServerProcess.NotStarted(Product.Granary, ["--metrics=extensive", .. flags]);

        // The server exits before optimized code pays off, and recompiling hot methods would take a third of its CPU time.
        server.Variables["DOTNET_TC_CallCounting"] = "0";
        return server;
    }

    public async ValueTask InitializeAsync() => await Server.StartAgain(TestContext.Current.CancellationToken);

    public ValueTask DisposeAsync() => Server.DisposeAsync();
}
