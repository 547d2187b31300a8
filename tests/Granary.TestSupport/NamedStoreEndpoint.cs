using Granary.Protos.Admin;

namespace Granary.TestSupport;

/// <summary>Gives the client port of a test's server to a named store, and moves the default store to other ports.</summary>
internal sealed class NamedStoreEndpoint
{
    private const string Store = "tenant";

    // It has no TLS, so the store can be created whichever certificates the test demands.
    private readonly string _adminUrl = $"http://127.0.0.1:{LoopbackPorts.Take()}";
    private readonly int _defaultStorePort = LoopbackPorts.Take();
    private readonly Server _server;
    private readonly Uri _url;
    private readonly string[] _otherUrls;

    private NamedStoreEndpoint(Server server)
    {
        _server = server;
        var urls = (ValueOf(server, "--listen-client-urls") ?? server.Address).Split(',');
        _url = new Uri(urls[0]);
        _otherUrls = urls[1..];
    }

    /// <summary>The flags that override the server's own.</summary>
    public string[] Flags =>
    [
        "--engine=raft",
        $"--listen-peer-urls={_server.PeerAddress}",
        $"--listen-client-urls={string.Join(',', [DefaultStoreUrl, _adminUrl, .. _otherUrls])}",
        $"--advertise-client-urls={DefaultStoreUrl}",
    ];

    private string DefaultStoreUrl => $"{_url.Scheme}://{_url.Host}:{_defaultStorePort}";

    /// <summary>Returns null unless this run tests named stores, and the test needs no cluster or specific durable engine.</summary>
    public static NamedStoreEndpoint? Of(Server server)
    {
        var isPlain = ValueOf(server, "--engine") is null or "memory" && ValueOf(server, "--initial-cluster") is null;
        return Subject.IsNamedStore && server.Product == Product.Granary && isPlain ? new(server) : null;
    }

    /// <summary>Creates the store unless an earlier start has, and waits until it is ready.</summary>
    public async Task Open(CancellationToken cancellationToken)
    {
        using var channel = Channels.To(_adminUrl);
        var admin = new StoreAdmin.StoreAdminClient(channel);
        var isNew = await Status() is null;
        if (isNew)
        {
            var settings = new StoreSettings { Port = _url.Port, Clients = new StoreClients { CommonNames = { "*" } } };
            await admin.StoreCreateAsync(new() { Name = Store, Settings = settings }, cancellationToken: cancellationToken);
        }

        await Eventually.Holds("the store serves", Serves, Extended, cancellationToken);
        if (isNew && ValueOf(_server, "--initial-range-splits") is { } splits)
        {
            // That flag applies only to the default store.
            var keyspace = new KeyspaceAdmin.KeyspaceAdminClient(_server.Channel);
            foreach (var key in splits.Split(','))
            {
                await keyspace.RangeSplitAsync(new() { Key = Utf8Text.Bytes(key) }, cancellationToken: cancellationToken);
            }
        }

        async Task<bool> Serves() => await Status() is { State: StoreStatus.Types.State.Ready or StoreStatus.Types.State.Degraded };

        async Task<StoreStatus?> Status() =>
            (await admin.StoreListAsync(new() { Name = Store }, cancellationToken: cancellationToken)).Stores.SingleOrDefault();
    }

    private static string? ValueOf(Server server, string flag)
    {
        var words = server.Flags.SelectMany(static word => word.Split('=', 2)).ToList();
        var index = words.LastIndexOf(flag);
        return index < 0 ? null : words.ElementAtOrDefault(index + 1);
    }
}
