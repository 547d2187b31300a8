using Granary.Client;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.TestSupport;

namespace Granary.Streams.Tests.Support;

/// <summary>A separate Granary or etcd, which the silos reach through a proxy.</summary>
internal sealed class RemoteStore(TestSupport.Server server) : KeyWriter, IAsyncDisposable
{
    private static readonly string[] Flags = ["--max-txn-ops=100000", "--max-request-bytes=33554432", "--unsafe-no-fsync"];

    private TestSupport.Server _server = server;

    public TcpProxy Proxy { get; } = TcpProxy.To(server);

    public string Address => $"http://{Proxy.Endpoint}";

    public StreamAdmin.StreamAdminClient Streams => new(_server.Channel);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static async Task<RemoteStore> Start(Product product) => new(await TestSupport.Server.Start(product, Cancellation, Flags));

    /// <summary>Puts a new store at the same address, once an action has filled it.</summary>
    public Task Replace(Action fill) => Replace(() => Task.Run(fill));

    /// <inheritdoc cref="Replace(Action)"/>
    public async Task Replace(Func<Task> fill)
    {
        await using var replaced = _server;
        _server = await TestSupport.Server.Start(replaced.Product, Cancellation, Flags);
        await fill();
        Proxy.Target = new Uri(_server.Address).Port;
        Proxy.CloseOpenConnections();
    }

    public async Task RequireLogin(string password)
    {
        await using var client = new GranaryClient(_server.Address);
        await client.Administration.AddUserAsync("root", password, Cancellation);
        await client.Administration.AddRoleAsync("root", Cancellation);
        await client.Administration.GrantRoleAsync("root", "root", Cancellation);
        await client.Administration.EnableAuthenticationAsync(Cancellation);
    }

    public async Task ChangePassword(string current, string next)
    {
        var root = new GranaryClientOptions { Endpoints = { _server.Address }, UserName = "root", Password = current };
        await using var client = new GranaryClient(root);
        await client.Administration.ChangePasswordAsync("root", next, Cancellation);
    }

    public override long Compact(long revision)
    {
        new KV.KVClient(_server.Channel).Compact(new CompactionRequest { Revision = revision }, cancellationToken: Cancellation);
        return revision;
    }

    public override TxnResponse Execute(TxnRequest request) =>
        new KV.KVClient(_server.Channel).Txn(request, cancellationToken: Cancellation);

    public async ValueTask DisposeAsync()
    {
        await Proxy.DisposeAsync();
        await _server.DisposeAsync();
    }
}
