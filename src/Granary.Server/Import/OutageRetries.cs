using Granary.Client;
using Granary.Platform;
using Granary.Server.Commands;

namespace Granary.Server.Import;

/// <summary>
/// Retries a call after a lost connection, as long as the server was reached within the last minute. A longer outage, or a server that was never
/// reached, is reported to the caller.
/// </summary>
internal sealed class OutageRetries(string address, TimeProvider time)
{
    private static readonly TimeSpan MaxOutage = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();

    // One lost connection fails several calls, and is reported once.
    private readonly MessageThrottle _reports = new(time, Interval);

    // When data last arrived.
    private long? _lastResponse;

    /// <summary>Records that the server has sent data.</summary>
    public void Responded()
    {
        lock (_gate)
        {
            _lastResponse = time.GetTimestamp();
        }
    }

    /// <summary>Runs a call, and retries it after transient errors.</summary>
    /// <exception cref="GranaryException">The server returned an error, or cannot be reached for too long.</exception>
    public async Task<T> Run<T>(Func<Task<T>> call, CancellationToken cancellationToken)
    {
        var result = await new Backoff(Interval, Interval).Retry<T, GranaryException>(
            call,
            exception => ConnectionFailure.IsTransient(exception) && !cancellationToken.IsCancellationRequested && TryResume(exception),
            time,
            cancellationToken);
        Responded();
        return result;
    }

    private bool TryResume(GranaryException exception)
    {
        lock (_gate)
        {
            if (_lastResponse is not { } lastResponse || time.GetElapsedTime(lastResponse) >= MaxOutage)
            {
                return false;
            }
        }

        if (_reports.TryPass())
        {
            Console.Error.WriteLine($"granary: lost the connection to {address}: {exception.Message}; resuming");
        }

        return true;
    }
}
