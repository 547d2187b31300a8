using Grpc.Core;

namespace Granary.Server.Import;

/// <summary>
/// Retries a call after a lost connection, as long as the server was reached within the last minute. A longer outage, or a server that was never
/// reached, is reported to the caller.
/// </summary>
internal sealed class Retries(string address, TimeProvider time)
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();

    // When data last arrived, and when a lost connection was last reported.
    private long? _reached;
    private long? _told;

    /// <summary>Something came from the server.</summary>
    public void Reached()
    {
        lock (_gate)
        {
            _reached = time.GetTimestamp();
        }
    }

    /// <summary>Runs a call, and retries it after transient errors.</summary>
    /// <exception cref="RpcException">The server refuses, or cannot be reached for too long.</exception>
    public async Task<T> Run<T>(Func<Task<T>> call, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                var result = await call();
                Reached();
                return result;
            }
            catch (RpcException exception) when (EtcdEndpoint.IsPassing(exception) && !cancellationToken.IsCancellationRequested && IsWorthwhile())
            {
                Tell(exception);
                await Task.Delay(Interval, time, cancellationToken);
            }
        }
    }

    private bool IsWorthwhile()
    {
        lock (_gate)
        {
            return _reached is { } reached && time.GetElapsedTime(reached) < WaitTimeout;
        }
    }

    // One lost connection fails several calls; report it once.
    private void Tell(RpcException exception)
    {
        lock (_gate)
        {
            if (_told is { } told && time.GetElapsedTime(told) < Interval)
            {
                return;
            }

            _told = time.GetTimestamp();
        }

        Console.Error.WriteLine($"granary: lost the connection to {address}: {exception.Status.Detail}; resuming");
    }
}
