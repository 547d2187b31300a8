namespace Granary.Console.Tests;

/// <summary>The shop of the samples, in its own process, on a separate store.</summary>
internal sealed class Shop : IAsyncDisposable
{
    public const string Provider = "orleans/shop/queues/granary-queues/";
    public const string States = "orleans/shop/storage/Default/state/";

    private readonly HttpClient _http = new() { BaseAddress = new Uri($"http://127.0.0.1:{LoopbackPorts.Take()}") };
    private readonly Daemon _process;

    private Shop(Server store, TimeSpan retryTime, int siloPort)
    {
        var folder = Path.Combine(Repository.Root, "samples", "Shop");
        var output = Path.GetRelativePath(Path.Combine(Repository.Root, "tests", "Granary.Console.Tests"), AppContext.BaseDirectory);
        string[] settings =
        [
            $"--urls={_http.BaseAddress}", $"--contentRoot={folder}", $"--ConnectionStrings:granary={store.Address}",
            "--Orleans:Name=shop-0", "--Orleans:Endpoints:AdvertisedIPAddress=127.0.0.1", "--Orleans:Endpoints:GatewayPort=0",
            $"--Orleans:Endpoints:SiloPort={siloPort}", "--Orleans:Streaming:granary-queues:ProviderType=Granary",
            $"--Orleans:Streaming:granary-queues:RetryTime={retryTime}",
        ];
        _process = new Daemon(Tool.Start("dotnet", [Path.Combine(folder, output, "Shop.dll"), .. settings]));
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Starts a shop that sells tea.</summary>
    public static async Task<Shop> Start(Server store, TimeSpan retryTime, int? siloPort = null)
    {
        var shop = new Shop(store, retryTime, siloPort ?? LoopbackPorts.Take());
        try
        {
            await Eventually.Holds("the shop listens", () => Task.FromResult(shop.IsListening()), Extended, Cancellation);
            (await shop._http.PutAsync("/prices/tea/250", content: null, Cancellation)).EnsureSuccessStatusCode();
            return shop;
        }
        catch
        {
            await shop.DisposeAsync();
            throw;
        }
    }

    public async Task Post(string path) => (await _http.PostAsync(path, content: null, Cancellation)).EnsureSuccessStatusCode();

    public Task<string> Get(string path) => _http.GetStringAsync(path, Cancellation);

    public async Task Order(string customer)
    {
        await Post($"/carts/{customer}/tea");
        await Post($"/orders/{customer}");
    }

    public Task Stop() => _process.Stop(Cancellation);

    public Task Kill() => _process.Kill(Cancellation);

    public ValueTask DisposeAsync()
    {
        _http.Dispose();
        return _process.DisposeAsync();
    }

    private bool IsListening()
    {
        Assert.False(_process.HasExited, string.Join('\n', _process.Lines));
        return _process.Lines.Any(static line => line.Contains("Application started", StringComparison.Ordinal));
    }
}
