using System.Collections.Concurrent;
using Granary.Platform;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Network;

/// <summary>Sends requests to other members. Concurrent requests use separate connections, so a snapshot never delays a heartbeat.</summary>
internal sealed partial class PeerClient(IPeerGate gate, ClusterTimes times, Action<ulong, WitnessLog> onWitnessLog, ILogger logger)
    : IDisposable
{
    private const int MaxIdleConnections = 4;

    private readonly ConcurrentDictionary<ulong, Pool> _pools = new();
    private volatile bool _isDisposed;

    /// <summary>Sends a request, and returns its response; null for a request without a body. A canceled call closes its connection.</summary>
    /// <exception cref="Exception">One of <see cref="PeerConnection.IsFailure"/>.</exception>
    public async Task<PeerResponse?> Call(ulong member, PeerRequest request, CancellationToken cancellationToken)
    {
        var pool = _pools.GetOrAdd(member, static _ => new Pool());
        var connection = pool.Take() ?? await Connect(member, pool, cancellationToken);
        try
        {
            // Learners are fed through this method alone.
            if (gate.CheckAccess(connection, request) is not Refusal.None and var refusal)
            {
                throw gate.NotAdmitted(refusal);
            }

            await connection.Send(request, cancellationToken);
            var response = request.BodyCase == PeerRequest.BodyOneofCase.None ? null
                : await Receive(connection, request, cancellationToken);

            pool.Idle.Push(connection);
            if (_isDisposed || pool.Idle.Count > MaxIdleConnections)
            {
                pool.Take()?.Dispose();
            }

            return response;
        }
        catch
        {
            // The idle connections have probably failed in the same way, and each would cost another timeout.
            connection.Dispose();
            pool.Clear();
            throw;
        }
    }

    /// <summary>Like <see cref="Call"/>, but the member handles such requests in the order of the calls.</summary>
    public Task<PeerResponse> CallInOrder(ulong member, PeerRequest request, CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        var pool = _pools.GetOrAdd(member, static _ => new Pool());
        return pool.Ordered.Call(
            request,
            async () => pool.Take() ?? await Connect(member, pool, cancellationToken),
            connection => Receive(connection, request, cancellationToken),
            cancellationToken);
    }

    /// <summary>Sends a request, and returns null if the member does not respond in time.</summary>
    public async Task<PeerResponse?> TryCall(ulong member, PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(timeout);
        try
        {
            return await Call(member, request, deadline.Token);
        }
        catch (Exception exception) when (PeerConnection.IsFailure(exception))
        {
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }

    /// <summary>Returns a member's status, or null if it does not respond within the election timeout.</summary>
    public async Task<MemberStatus?> StatusOf(ulong member, CancellationToken cancellationToken) =>
        (await TryCall(member, new PeerRequest { Status = new Empty() }, times.ElectionTimeout, cancellationToken))?.Status;

    public void Dispose()
    {
        // A full fence: a call that returns its connection either sees the flag, or has its connection found below.
        Interlocked.Exchange(ref _isDisposed, true);
        foreach (var pool in _pools.Values)
        {
            pool.Ordered.Close();
            pool.Clear();
        }
    }

    private async ValueTask<PeerResponse> Receive(PeerConnection connection, PeerRequest request, CancellationToken cancellationToken)
    {
        var response = await connection.Receive(PeerResponse.Parser, MessageLimits.OfResponseTo(request), cancellationToken);
        if (response.Refusal != Refusal.None)
        {
            throw gate.Refused(response.Refusal, connection.Remote);
        }

        if (response.WitnessLog is { } witnessLog)
        {
            onWitnessLog(connection.Remote.MemberId, witnessLog);
        }

        return response;
    }

    private async Task<PeerConnection> Connect(ulong member, Pool pool, CancellationToken cancellationToken)
    {
        var urls = gate.UrlsOf(member);
        for (var left = urls.Count; left > 0; left--)
        {
            // After a URL that times out, the next call starts with another one.
            var url = urls[pool.FailedAttempts % urls.Count];
            try
            {
                var connection = await Connect(member, url, cancellationToken);
                if (Interlocked.Exchange(ref pool.LoggedFailure, null) is not null)
                {
                    Log.Reachable(logger, member, url);
                }

                return connection;
            }
            catch (Exception exception) when (PeerConnection.IsFailure(exception))
            {
                pool.FailedAttempts = (pool.FailedAttempts + 1) % urls.Count;
                if (left == 1 || cancellationToken.IsCancellationRequested)
                {
                    ReportUnreachable(member, url, pool, exception);
                    throw;
                }
            }
        }

        throw new IOException($"The peer URL of member {member:x} is unknown.");
    }

    private async Task<PeerConnection> Connect(ulong member, string url, CancellationToken cancellationToken)
    {
        var connection = await PeerConnection.Connect(url, gate.NewHello(), gate.Security, cancellationToken);
        if (Check(connection.Remote, member) is { } failure)
        {
            connection.Dispose();
            throw failure;
        }

        return connection;
    }

    private IOException? Check(Hello other, ulong expected)
    {
        if (other.Refusal != Refusal.None)
        {
            return gate.Refused(other.Refusal, other);
        }

        if (other.MemberId != expected)
        {
            return new IOException($"member {other.MemberId:x} responds there");
        }

        var refusal = gate.Admit(other);
        return refusal == Refusal.None ? null : gate.NotAdmitted(refusal);
    }

    // Logs the start of an outage, and each new reason other than a timeout. Reasons can alternate, so those are throttled.
    private void ReportUnreachable(ulong member, string url, Pool pool, Exception exception)
    {
        var isTimeout = exception is OperationCanceledException;
        var reason = isTimeout ? "no response" : exception.GetBaseException().Message;
        var logged = Interlocked.CompareExchange(ref pool.LoggedFailure, reason, null);
        var mustLog = logged is null || (logged != reason && !isTimeout && pool.NewReasons.TryPass());
        if (mustLog && !_isDisposed)
        {
            Volatile.Write(ref pool.LoggedFailure, reason);
            Log.Unreachable(logger, member, url, reason);
        }
    }

    private sealed class Pool
    {
        public string? LoggedFailure;

        public MessageThrottle NewReasons { get; } = new(TimeProvider.System, TimeSpan.FromSeconds(10), messages: 2);

        public ConcurrentStack<PeerConnection> Idle { get; } = new();

        public OrderedCalls Ordered { get; } = new();

        public int FailedAttempts { get; set; }

        public PeerConnection? Take()
        {
            while (Idle.TryPop(out var connection))
            {
                if (!connection.IsBroken)
                {
                    return connection;
                }

                connection.Dispose();
            }

            return null;
        }

        public void Clear()
        {
            while (Idle.TryPop(out var connection))
            {
                connection.Dispose();
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Warning, "Cannot connect to member {Member:x} at {Url}: {Reason}")]
        public static partial void Unreachable(ILogger logger, ulong member, string url, string reason);

        [LoggerMessage(2, LogLevel.Information, "Connected to member {Member:x} at {Url}.")]
        public static partial void Reachable(ILogger logger, ulong member, string url);
    }
}
