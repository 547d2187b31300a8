using Granary.TestSupport;

[assembly: AssemblyFixture(typeof(BothServers))]

namespace Granary.TestSupport;

/// <summary>An etcd and a Granary that the tests of one project share. Each test uses its own keys.</summary>
public sealed class BothServers : IAsyncLifetime
{
    private readonly Dictionary<Product, Server> _servers = [];
    private int _number;

    public Server Of(Product product) => _servers[product];

    /// <summary>Returns a unique key prefix for a test.</summary>
    public string NewPrefix() => $"test-{Interlocked.Increment(ref _number)}/";

    public async ValueTask InitializeAsync()
    {
        foreach (var product in Enum.GetValues<Product>())
        {
            _servers.Add(product, await Server.Start(product, CancellationToken.None));
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var server in _servers.Values)
        {
            await server.DisposeAsync();
        }
    }
}
