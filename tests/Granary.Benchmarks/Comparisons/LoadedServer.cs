using Granary.Benchmarks.Load;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>
/// A server that alternates with another one under a load. It is paused between its turns, so that its background work counts against
/// itself. Turns are only seconds apart, so changes in the machine's speed affect both servers equally.
/// </summary>
internal sealed class LoadedServer : IAsyncDisposable
{
    // Nothing is compacted during the rounds.
    private const string Quota = "--quota-backend-bytes=8589934592";

    private static readonly TimeSpan WarmupOfTurn = TimeSpan.FromMilliseconds(500);

    private readonly Server _server;
    private LoadOptions _load;

    private LoadedServer(Server server, Case work, KeySpace keys, CompareOptions options)
    {
        _server = server;
        _load = new LoadOptions
        {
            Endpoints = [Endpoint],
            Workload = work.Workload,
            Clients = work.Clients,
            Connections = work.Connections,
            Keys = keys,
            Warmup = options.Warmup,
            Duration = options.Duration,
            ServerProcessId = server.ProcessId,
        };
    }

    public Uri Endpoint => new(_server.Address);

    public static async Task<LoadedServer> Start(Product product, Case work, KeySpace keys, CompareOptions options, CancellationToken cancellationToken, params string[] flags) =>
        new(await Server.Start(product, cancellationToken, [Quota, .. flags]), work, keys, options);

    /// <summary>Measures one turn. Before the first, the server is filled with all keys and warmed up under the load.</summary>
    public async Task<LoadResult> Turn(CancellationToken cancellationToken)
    {
        Signals.Send(_server.ProcessId, Signals.Continue);
        if (_load.Turn == 0)
        {
            await Fill.Run(Endpoint, _load.Keys, cancellationToken);
        }

        var result = await LoadRun.Run(_load, cancellationToken);
        _load = _load with { Warmup = WarmupOfTurn, Turn = _load.Turn + 1 };
        Signals.Send(_server.ProcessId, Signals.StandStill);
        return result;
    }

    public override string ToString() => $"{_server.Product} at {_server.Endpoint}";

    public ValueTask DisposeAsync() => _server.DisposeAsync();
}
