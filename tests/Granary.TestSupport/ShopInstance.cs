using System.Globalization;
using Granary.Protos;

namespace Granary.TestSupport;

/// <summary>A member that runs <c>Granary.TestShop</c> or <c>Granary.TestBank</c>, and the calls that tests make to it.</summary>
public sealed class ShopInstance
{
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = Extended };

    private readonly string _url = $"http://127.0.0.1:{LoopbackPorts.Take()}/";
    private readonly CancellationToken _cancellation;

    /// <summary>Makes the server's next start run the shop.</summary>
    public ShopInstance(Server server, string program, CancellationToken cancellationToken)
    {
        Server = server;
        _cancellation = cancellationToken;
        server.Program = program;
        server.Variables["SHOP_URL"] = _url;
    }

    public Server Server { get; }

    /// <summary>The store of an instance without a replica.</summary>
    public Server? RemoteStore { get; init; }

    private KV.KVClient Store => new((RemoteStore ?? Server).Channel);

    /// <exception cref="HttpRequestException">The grain call has failed. The message is its error.</exception>
    public async Task<string> Call(string action, string cart)
    {
        using var response = await Http.PostAsync($"{_url}{action}/{cart}", content: null, _cancellation);
        var body = await response.Content.ReadAsStringAsync(_cancellation);
        return response.IsSuccessStatusCode ? body : throw new HttpRequestException(body);
    }

    public async Task<long> Count(string cart) => long.Parse(await Call("count", cart), CultureInfo.InvariantCulture);

    public Task Order(string id) => Put($"orders/{id}");

    public async Task Put(string key) =>
        await Store.PutAsync(new PutRequest { Key = Utf8Text.Bytes(key) }, cancellationToken: _cancellation);

    public Task AwaitKey(string key) => AwaitPut(key, afterVersion: 0);

    /// <summary>Waits until both subscribing grains have received an order.</summary>
    public async Task AwaitOrder(string id)
    {
        await AwaitKey($"shipped/{id}");
        await AwaitKey($"billed/{id}");
    }

    /// <summary>Waits for the next tick of a cart's reminder.</summary>
    public async Task AwaitTick(string cart) => await AwaitPut($"ticks/{cart}", await VersionOf($"ticks/{cart}"));

    /// <summary>Returns how often a key has been put.</summary>
    public async Task<long> VersionOf(string key) =>
        (await Read(new RangeRequest { Key = Utf8Text.Bytes(key) })).Kvs.SingleOrDefault()?.Version ?? 0;

    /// <summary>Returns the key-values below a key.</summary>
    public async Task<IReadOnlyList<KeyValue>> ReadFolder(string folder) =>
        (await Read(new RangeRequest { Key = Utf8Text.Bytes($"{folder}/"), RangeEnd = Utf8Text.Bytes($"{folder}0") })).Kvs;

    private Task AwaitPut(string key, long afterVersion) =>
        Eventually.Holds($"{key} is put", async () => await VersionOf(key) > afterVersion, Generous, _cancellation);

    private Task<RangeResponse> Read(RangeRequest request) => Store.RangeAsync(request, cancellationToken: _cancellation).ResponseAsync;
}
