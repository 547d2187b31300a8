namespace Granary.Console.Tests;

/// <summary>The shop of the samples, in its own process.</summary>
internal sealed class Shop : IAsyncDisposable
{
    public const string Provider = "orleans/shop/queues/granary-queues/";
    public const string States = "orleans/shop/storage/Default/state/";

    private readonly HttpClient _http = new() { BaseAddress = new Uri($"http://127.0.0.1:{LoopbackPorts.Take()}") };
    private readonly Daemon _process;

    private Shop(int siloPort, params string[] settings)
    {
        var folder = Path.Combine(Repository.Root, "samples", "Shop");
        var output = Path.GetRelativePath(Path.Combine(Repository.Root, "tests", "Granary.Console.Tests"), AppContext.BaseDirectory);
        string[] common =
        [
            $"--urls={_http.BaseAddress}", $"--contentRoot={folder}", "--Orleans:Endpoints:AdvertisedIPAddress=127.0.0.1",
            "--Orleans:Endpoints:GatewayPort=0", $"--Orleans:Endpoints:SiloPort={siloPort}",
        ];
        _process = new Daemon(Tool.Start("dotnet", [Path.Combine(folder, output, "Shop.dll"), .. common, .. settings]));
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Starts a shop on a separate store, and waits until it sells tea.</summary>
    public static async Task<Shop> Start(Server store, TimeSpan retryTime, int? siloPort = null)
    {
        var shop = new Shop(
            siloPort ?? LoopbackPorts.Take(),
            $"--ConnectionStrings:granary={store.Address}",
            "--Orleans:Name=shop-0",
            "--Orleans:Streaming:granary-queues:ProviderType=Granary",
            $"--Orleans:Streaming:granary-queues:RetryTime={retryTime}");
        try
        {
            await shop.SellTea();
            return shop;
        }
        catch
        {
            await shop.DisposeAsync();
            throw;
        }
    }

    /// <summary>Starts one of the instances that replicate their store, without waiting for it.</summary>
    public static Shop StartMember(int index, string home, string clientUrl, string[] peerUrls) => new(
        LoopbackPorts.Take(),
        $"--Granary:Name=shop-{index}",
        $"--Granary:DataDir={Path.Combine(home, $"shop-{index}")}",
        $"--Granary:ListenClientUrls={clientUrl}",
        $"--Granary:ListenPeerUrls={peerUrls[index]}",
        $"--Granary:InitialCluster={string.Join(',', peerUrls.Select(static (url, member) => $"shop-{member}={url}"))}");

    /// <summary>Waits until the shop listens, and sets the price of tea.</summary>
    public async Task SellTea()
    {
        await Eventually.Holds("the shop listens", () => Task.FromResult(IsListening()), Extended, Cancellation);
        (await _http.PutAsync("/prices/tea/250", content: null, Cancellation)).EnsureSuccessStatusCode();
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
