using System.Diagnostics;
using System.Net.Http.Json;
using Granary.TestSupport;

namespace Granary.Benchmarks.Applications;

/// <summary>A process of the <see cref="CounterApplication"/>, which can be started again.</summary>
internal sealed class Instance(string name, string home) : IAsyncDisposable
{
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromMinutes(5) };

    private readonly string _url = $"http://127.0.0.1:{LoopbackPorts.Take()}";
    private readonly int _siloPort = LoopbackPorts.Take();
    private readonly List<string> _settings = [];
    private Process? _process;

    public bool IsReady { get; private set; }

    /// <summary>The most memory that the running process has had.</summary>
    public long PeakBytes
    {
        get
        {
            _process!.Refresh();
            return _process.PeakWorkingSet64;
        }
    }

    public string Log => File.ReadAllText(LogPath);

    private string Name => name;

    private string PeerUrl { get; } = $"http://127.0.0.1:{LoopbackPorts.Take()}";

    private string LogPath => Path.Combine(home, $"{name}.log");

    /// <summary>Returns three instances that use a Redis server, or else have a replica each.</summary>
    public static Instance[] Three(string home, RedisServer? redis)
    {
        Instance[] all = [new("a", home), new("b", home), new("c", home)];
        var members = string.Join(',', all.Select(static one => $"{one.Name}={one.PeerUrl}"));
        foreach (var one in all)
        {
            one._settings.AddRange(redis is not null
                ? [$"Redis=127.0.0.1:{redis.Port}"]
                :
                [
                    $"Granary:Name={one.Name}", $"Granary:InitialCluster={members}", $"Granary:ListenPeerUrls={one.PeerUrl}",
                    $"Granary:ListenClientUrls=http://127.0.0.1:{LoopbackPorts.Take()}",
                ]);
        }

        return all;
    }

    /// <summary>Returns the time until the instance is ready.</summary>
    public async Task<TimeSpan> Start(CancellationToken cancellationToken)
    {
        string[] arguments =
        [
            "-c", """exec "$@" >>"$0" 2>&1""", LogPath, Environment.ProcessPath!, "instance", $"urls={_url}", $"contentRoot={home}",
            "Orleans:Endpoints:AdvertisedIPAddress=127.0.0.1", $"Orleans:Endpoints:SiloPort={_siloPort}", "Orleans:Endpoints:GatewayPort=0",
            .. _settings,
        ];
        var clock = Stopwatch.StartNew();
        _process?.Dispose();
        _process = Process.Start("sh", arguments);
        await Eventually.Holds($"instance {name} is ready", IsHealthy, TimeSpan.FromMinutes(5), cancellationToken);
        IsReady = true;
        return clock.Elapsed;

        async Task<bool> IsHealthy()
        {
            try
            {
                using var response = await Http.GetAsync($"{_url}/health", cancellationToken);
                return response.IsSuccessStatusCode;
            }
            catch (HttpRequestException)
            {
                return _process.HasExited ? throw new InvalidOperationException($"Instance {name} has exited:\n{Log}") : false;
            }
        }
    }

    public async Task End(int signal)
    {
        IsReady = false;
        if (_process is { HasExited: false })
        {
            Signals.TrySend(_process.Id, signal);
            await _process.WaitForExitAsync();
        }
    }

    public async Task<long[]> Call(string action, long[] keys, CancellationToken cancellationToken)
    {
        using var response = await Http.PostAsJsonAsync($"{_url}/{action}", keys, cancellationToken);
        return (await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<long[]>(cancellationToken))!;
    }

    public async ValueTask DisposeAsync()
    {
        await End(Signals.Kill);
        _process?.Dispose();
    }
}
