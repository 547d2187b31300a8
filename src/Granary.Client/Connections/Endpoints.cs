using System.Diagnostics;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>Selects the healthy endpoints in turn. <see cref="ConnectionHealth"/> describes the model of health.</summary>
internal sealed class Endpoints : IDisposable
{
    // How long after the last endpoint has failed a write waits for a healthy one, instead of risking an unknown outcome.
    private static readonly TimeSpan FailoverTime = TimeSpan.FromSeconds(3);

    // A client that has made no call for this long stops probing.
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(30);

    private readonly CancellationTokenSource _closed = new();
    private readonly Endpoint[] _all;
    private readonly Tokens _tokens;
    private int _last;
    private long _failedAt;
    private long _usedAt;
    private TaskCompletionSource? _nextUse;

    public Endpoints(IEnumerable<string> addresses, ConnectionSettings settings, Tokens tokens)
    {
        Settings = settings;
        _tokens = tokens;
        _all = [.. addresses.Select(address => new Endpoint(this, address))];
        _last = Random.Shared.Next(_all.Length);
    }

    public ConnectionSettings Settings { get; }

    /// <summary>Canceled when the client is disposed of.</summary>
    public CancellationToken Closed => _closed.Token;

    public int Count => _all.Length;

    public bool HasHealthy => Array.Exists(_all, static endpoint => endpoint.IsHealthy);

    /// <summary>Whether no endpoint is healthy, but one is likely to be soon.</summary>
    public bool IsFailingOver => !HasHealthy && Stopwatch.GetElapsedTime(Interlocked.Read(ref _failedAt)) < FailoverTime;

    /// <summary>Returns the next healthy endpoint that is not excluded. If there is none, all take turns.</summary>
    public Endpoint Next(HashSet<Endpoint>? excluded = null)
    {
        ThrowIfClosed();
        var turn = (uint)Interlocked.Increment(ref _last);
        var next = _all[turn % _all.Length];
        if (next.IsHealthy && excluded is null)
        {
            return next;
        }

        RecordUse();
        return ChooseAnother(turn, excluded) ?? next;
    }

    /// <summary>Probes the healthy connections other than one. Returns the timestamp at which one of them last served.</summary>
    public long ExamineOthers(Connection examined)
    {
        RecordUse();
        var servedAt = 0L;
        foreach (var endpoint in _all)
        {
            var connection = endpoint.Current;
            if (endpoint.IsHealthy && connection != examined)
            {
                connection.Health.Examine();
                servedAt = Math.Max(servedAt, connection.Health.ServedAt);
            }
        }

        return servedAt;
    }

    public Metadata ProbeHeaders() => LeaderHeader.AddedTo(_tokens.Cached);

    public void RecordFailure()
    {
        Interlocked.Exchange(ref _failedAt, Stopwatch.GetTimestamp());
        RecordUse();
    }

    /// <summary>While the client is idle, waits for its next call, without a timer that would keep it alive.</summary>
    public Task WhenInUse()
    {
        var created = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var nextUse = Interlocked.CompareExchange(ref _nextUse, created, null) ?? created;
        return Stopwatch.GetElapsedTime(Interlocked.Read(ref _usedAt)) < IdleTime ? Task.CompletedTask : nextUse.Task;
    }

    public void ThrowIfClosed() => ObjectDisposedException.ThrowIf(_closed.IsCancellationRequested, this);

    public void Dispose() => _closed.Cancel();

    private Endpoint? ChooseAnother(uint turn, HashSet<Endpoint>? excluded)
    {
        var candidates = Array.FindAll(_all, endpoint => endpoint.IsHealthy && excluded?.Contains(endpoint) is not true);
        return candidates.Length > 0 ? candidates[turn / _all.Length % candidates.Length] : null;
    }

    private void RecordUse()
    {
        Interlocked.Exchange(ref _usedAt, Stopwatch.GetTimestamp());
        Interlocked.Exchange(ref _nextUse, null)?.SetResult();
    }
}
