using Granary.TestSupport;

[assembly: AssemblyFixture(typeof(BothServers))]

namespace Granary.TestSupport;

/// <summary>An etcd and a Granary that the tests of one project share. Each test uses its own keys.</summary>
public sealed class BothServers : IAsyncLifetime
{
    private readonly Dictionary<Product, Server> _servers = [];
    private int _number;

    public Server Of(Product product)
    {
        if (product == Product.Etcd)
        {
            Needs.Use(Need.Etcd);
        }

        return _servers[product];
    }

    /// <summary>Returns a unique key prefix for a test.</summary>
    public string NewPrefix() => $"test-{Interlocked.Increment(ref _number)}/";

    public async ValueTask InitializeAsync()
    {
        _servers.Add(Product.Granary, await Server.Start(Product.Granary, CancellationToken.None));
        if (Needs.IsMet(Need.Etcd))
        {
            _servers.Add(Product.Etcd, await Server.Start(Product.Etcd, CancellationToken.None, "--unsafe-no-fsync"));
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
