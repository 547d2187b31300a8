using Granary.Benchmarks.Load;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>
/// A server that alternates with another one under a load. It is paused between its turns, so that its background work counts against
/// itself. Turns are only seconds apart, so changes in the machine's speed affect both servers equally.
/// </summary>
internal sealed class LoadedServer : IAsyncDisposable
{
    /// <summary>Small values are never compacted.</summary>
    public const string Quota = "--quota-backend-bytes=8589934592";

    private static readonly TimeSpan WarmupOfTurn = TimeSpan.FromMilliseconds(500);

    private readonly Server _server;
    private readonly bool _hasObjects;
    private LoadOptions _load;

    private LoadedServer(Server server, Case work, KeySpace keys, CompareOptions options, MutualTls? tls)
    {
        _server = server;
        _hasObjects = work.ObjectBytes is not null;
        _load = new LoadOptions
        {
            Endpoints = [tls?.Endpoint ?? Endpoint],
            Credentials = tls?.Credentials,
            Workload = work.Workload,
            Clients = work.Clients,
            Connections = work.Connections,
            Keys = keys,
            Warmup = options.Warmup,

            // Such a turn has two compactions, and the time to finish the second.
            Duration = options.Duration * (work.IsRecorded ? 2.5 : 1),
            CompactionInterval = work.IsRecorded ? options.Duration : null,
            ServerProcessId = server.ProcessId,
        };
    }

    public double DiskMegabytes => ServerDisk.Megabytes(_server);

    public Uri Endpoint => new(_server.Address);

    public static async Task<LoadedServer> Start(
        Product product, Case work, KeySpace keys, CompareOptions options, CancellationToken cancellationToken, params string[] flags)
    {
        var server = Server.NotStarted(product, [Quota, .. flags]);
        try
        {
            var tls = work.Tls == TlsMode.None ? null : MutualTls.AddTo(server, work.Tls == TlsMode.MutualWithSeparateHttp);
            await server.StartAgain(cancellationToken);
            return new LoadedServer(server, work, keys, options, tls);
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    /// <summary>Measures one turn. Before the first, the server is filled with all keys and warmed up under the load.</summary>
    public async Task<LoadResult> Turn(CancellationToken cancellationToken)
    {
        Signals.Send(_server.ProcessId, Signals.Continue);
        if (_load.Turn == 0)
        {
            await Fill.Run(Endpoint, _load.Keys, cancellationToken);
        }

        if (_hasObjects)
        {
            await OverwriteAndCompact(cancellationToken);
        }

        var result = await LoadRun.Run(_load, cancellationToken);
        _load = _load with { Warmup = WarmupOfTurn, Turn = _load.Turn + 1 };
        Signals.Send(_server.ProcessId, Signals.StandStill);
        return result;
    }

    public override string ToString() => $"{_server.Product} at {_server.Endpoint}";

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    private async Task OverwriteAndCompact(CancellationToken cancellationToken)
    {
        if (_load.Turn == 0)
        {
            var puts = _load with { Workload = Workload.Put, Clients = 100, Warmup = TimeSpan.Zero, Duration = TimeSpan.FromSeconds(2) };
            await LoadRun.Run(puts, cancellationToken);
        }

        await ServerDisk.Compact(_server, cancellationToken);
    }
}
