using System.Diagnostics;
using Granary.Benchmarks.Load;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Benchmarks.Stores;

/// <summary>Starts ten puts a second at one store's endpoints in turn, until it is disposed of. It does not retry.</summary>
/// <remarks>A put does not wait for earlier ones, so a call that is lost with a leader counts as a failure, and not as a pause.</remarks>
internal sealed class SteadyWriter : IAsyncDisposable
{
    // Longer than the servers' own timeout.
    private static readonly TimeSpan CallDeadline = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);
    private static readonly KeySpace Keys = new(1000, keyBytes: 16, valueBytes: 256, seed: 1, prefix: "steady/");

    private readonly System.Threading.Lock _gate = new();
    private readonly Connection[] _connections;
    private readonly Task _running;
    private volatile bool _isStopping;
    private long? _lastResponse;
    private int _acknowledged;
    private int _failed;

    public SteadyWriter(IEnumerable<Uri> endpoints)
    {
        _connections = [.. endpoints.Select(static endpoint => new Connection(endpoint))];
        _running = Run();
    }

    public int Acknowledged => Volatile.Read(ref _acknowledged);

    public int Failed => Volatile.Read(ref _failed);

    /// <summary>The longest time between two acknowledgments.</summary>
    public TimeSpan LongestPause { get; private set; }

    /// <summary>Waits for the puts in flight.</summary>
    public async ValueTask DisposeAsync()
    {
        _isStopping = true;
        await _running;
        Array.ForEach(_connections, static connection => connection.Dispose());
    }

    private async Task Run()
    {
        // Tenants do not write in step.
        await Task.Delay(Interval * Random.Shared.NextDouble());
        using var timer = new PeriodicTimer(Interval);
        List<Task> puts = [];
        while (!_isStopping)
        {
            puts.Add(Put(puts.Count));
            await timer.WaitForNextTickAsync();
        }

        await Task.WhenAll(puts);
    }

    private async Task Put(int number)
    {
        try
        {
            var request = new PutRequest { Key = Keys.Key(number % Keys.Count), Value = Keys.Value(number) };
            await _connections[number % _connections.Length].Kv.PutAsync(request, deadline: DateTime.UtcNow + CallDeadline);
        }
        catch (RpcException)
        {
            Interlocked.Increment(ref _failed);
            return;
        }

        lock (_gate)
        {
            var pause = _lastResponse is { } last && !_isStopping ? Stopwatch.GetElapsedTime(last) : TimeSpan.Zero;
            LongestPause = pause > LongestPause ? pause : LongestPause;
            _lastResponse = Stopwatch.GetTimestamp();
            _acknowledged++;
        }
    }
}
