namespace Granary.Client.Tests;

/// <summary>A client test that runs against both etcd and Granary.</summary>
public abstract class ClientTest(BothServers servers)
{
    protected static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>The prefix of this test's keys.</summary>
    protected string Prefix { get; } = servers.NewPrefix();

    protected Server Of(Product product) => servers.Of(product);

    protected GranaryClient To(Product product) => new(Of(product).Address);

    protected GranaryClient To(Way way) => way switch
    {
        Way.InProcess => InProcessServer.Shared!.Client,
        Way.OrleansClient => InProcessServer.Shared!.OrleansClient,
        _ => To(way == Way.Etcd ? Product.Etcd : Product.Granary),
    };

    internal static GranaryClient To(Server server, string user, string password)
    {
        var options = new GranaryClientOptions { UserName = user, Password = password };
        options.Endpoints.Add(server.Address);
        return new GranaryClient(options);
    }
}
