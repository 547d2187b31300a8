using Granary.TestSupport;
using ServerProcess = Granary.TestSupport.Server;

namespace Granary.Server.Tests.Releases;

/// <summary>A server with the embedded engine and all optional routes and metrics, shared by the route and metric tests.</summary>
[CollectionDefinition(Collection)]
public sealed class EmbeddedServerFixture : ICollectionFixture<EmbeddedServerFixture>, IAsyncLifetime
{
    public const string Collection = "released routes and metrics";

    public ServerProcess Server { get; } = CreateServer(
        "--engine=embedded", "--enable-grain-dashboard", $"--listen-orleans-url=http://127.0.0.1:{LoopbackPorts.Take()}");

    /// <summary>Creates a server that exports all metrics, without starting it.</summary>
    public static ServerProcess CreateServer(params string[] flags) =>
        ServerProcess.NotStarted(Product.Granary, ["--metrics=extensive", .. flags]);

    public async ValueTask InitializeAsync() => await Server.StartAgain(TestContext.Current.CancellationToken);

    public ValueTask DisposeAsync() => Server.DisposeAsync();
}
