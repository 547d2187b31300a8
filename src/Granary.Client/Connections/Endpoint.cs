using System.Diagnostics.CodeAnalysis;

namespace Granary.Client.Connections;

/// <summary>One configured address and its current connection. After a failure it probes until a connection to it serves.</summary>
/// <remarks>The address may lead to several members, so a new connection can succeed where the old one fails.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "All connections close when Endpoints is disposed of.")]
internal sealed class Endpoint
{
    private const int MaxLoggedReasons = 8;

    // A balancer may choose the bad member repeatedly, so the first attempts are close together, and do not wait for each other.
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(3));

    private readonly Lock _gate = new();
    private readonly Endpoints _all;

    // An outage's first reason is often only a slow probe. A later one names the cause, such as a rejected certificate.
    private readonly HashSet<string> _loggedReasons = [];
    private volatile Connection _current;
    private volatile bool _isHealthy = true;
    private int _connections;

    public Endpoint(Endpoints all, string address)
    {
        _all = all;
        Address = address;
        _current = new Connection(all, this, number: 0);
    }

    public string Address { get; }

    public bool IsHealthy => _isHealthy;

    public Connection Current => _current;

    /// <summary>Returns the current connection, which the caller disposes of.</summary>
    public Connection Acquire()
    {
        while (true)
        {
            var connection = _current;
            if (connection.TryAcquire())
            {
                return connection;
            }
        }
    }

    public void MarkFailed(Connection connection, string reason)
    {
        bool wasHealthy;
        lock (_gate)
        {
            if (connection != _current || _all.Closed.IsCancellationRequested)
            {
                return;
            }

            if (connection.Transports.IsOutdated)
            {
                SwitchTo(NewConnection());
                return;
            }

            wasHealthy = _isHealthy;
            if (wasHealthy)
            {
                _loggedReasons.Clear();
                _all.RecordFailure();
                _isHealthy = false;
            }

            // Reasons that differ only in a number, such as a timeout, count as one.
            if (_loggedReasons.Count == MaxLoggedReasons || !_loggedReasons.Add(string.Concat(reason.Where(char.IsLetter))))
            {
                return;
            }
        }

        if (wasHealthy)
        {
            _ = BackgroundWork.Run(Recover);
        }

        _all.Settings.Logger.EndpointFailed(Address, reason);
    }

    private Connection NewConnection() => new(_all, this, Interlocked.Increment(ref _connections));

    private void SwitchTo(Connection connection)
    {
        var previous = _current;
        _current = connection;
        previous.Retire();
    }

    private async Task Recover()
    {
        var recovered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var ownProbe = Try(_current, isNew: false, recovered);
        for (var delay = Delays.First; !await recovered.Task.EndsWithin(delay).ConfigureAwait(false); delay = Delays.Next(delay))
        {
            await _all.WhenInUse().ConfigureAwait(false);
            if (_all.Closed.IsCancellationRequested)
            {
                return;
            }

            ownProbe = ownProbe.IsCompleted ? Try(_current, isNew: false, recovered) : ownProbe;
            _ = Try(NewConnection(), isNew: true, recovered);
        }

        _all.Settings.Logger.EndpointRecovered(Address);
    }

    private async Task Try(Connection connection, bool isNew, TaskCompletionSource recovered)
    {
        var serves = await connection.Health.Probe().ConfigureAwait(false);
        lock (_gate)
        {
            if (serves && recovered.TrySetResult())
            {
                if (isNew)
                {
                    SwitchTo(connection);
                }

                _isHealthy = true;
            }
            else if (isNew)
            {
                connection.Retire();
            }
        }
    }
}
