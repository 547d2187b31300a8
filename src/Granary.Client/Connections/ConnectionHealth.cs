using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using Google.Protobuf;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>Decides whether a connection's member serves, and ends the calls that wait for one that does not.</summary>
/// <remarks>
/// A frozen or isolated member looks like a slow call. The client tells them apart with a probe: a linearizable read of its own.
/// <list type="number">
/// <item>A call that is slow or fails starts an examination. A connection without such a call is never probed.</item>
/// <item>If the probe is slow too, new calls avoid the endpoint, and the <see cref="Endpoint"/> looks for a better connection.</item>
/// <item>If it gets no response while another connection responds repeatedly, the calls in flight are abandoned.</item>
/// </list>
/// Abandoning leaves the outcome of a write unknown, so it needs that comparison. An election, an overloaded cluster and a starved client
/// delay all connections alike, and cost no call.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The token source has neither a timer nor a link.")]
internal sealed class ConnectionHealth(Endpoints all, Connection connection)
{
    public const string AbandonedReason = "The member does not respond, although another one does.";

    /// <summary>The time after which a call or a probe is slow.</summary>
    public static readonly TimeSpan SlowTime = TimeSpan.FromMilliseconds(500);

    public static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);

    // More than the responses to pings and probes.
    private const int TransferBytes = 4096;

    // Together with SlowTime, a stall of less than two seconds fails no call.
    private static readonly TimeSpan MinSilence = TimeSpan.FromMilliseconds(1500);

    // After an election, the healthy members do not all resume at the same moment.
    private static readonly TimeSpan MinLead = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(150);

    // A store's rate limit rejects a probe that it would have to delay for this long, and a rejection is a response.
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromMilliseconds(1500);
    private static readonly RangeRequest ProbeRequest = new() { Key = ByteString.CopyFromUtf8("health"), CountOnly = true };

    private CancellationTokenSource _abandoned = new();
    private long _servedAt;
    private int _isExamining;

    /// <summary>Canceled when the calls that are now in flight are abandoned.</summary>
    public CancellationToken Abandoned => Volatile.Read(ref _abandoned).Token;

    /// <summary>The timestamp of the last successful probe.</summary>
    public long ServedAt => Interlocked.Read(ref _servedAt);

    public void RecordFailure(RpcException failure)
    {
        if (all.Settings.TracksHealth && FailureRule.Of(failure).Action == FailureAction.LeaveEndpoint)
        {
            connection.Endpoint.MarkFailed(connection, failure.Status.Detail);
            Examine();
        }
    }

    /// <summary>Starts an examination in the background, unless one is running or has just succeeded.</summary>
    public void Examine()
    {
        var isDue = all.Settings.TracksHealth && Stopwatch.GetElapsedTime(ServedAt) > ProbeInterval;
        if (isDue && Interlocked.Exchange(ref _isExamining, 1) == 0)
        {
            _ = BackgroundWork.Run(RunExamination);
        }
    }

    /// <summary>Returns whether the member serves. A denial counts, so the user needs no permission. It waits for an election.</summary>
    public async Task<bool> Probe()
    {
        for (var start = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(start) < ProbeTimeout;)
        {
            try
            {
                await connection.Unary.Probe(ProbeRequest, all.ProbeHeaders(), ProbeTimeout).ConfigureAwait(false);
            }
            catch (RpcException exception) when (exception.Status.Detail is Failures.NoLeader or Failures.LeaderChanged)
            {
                await Task.Delay(CheckInterval).ConfigureAwait(false);
                continue;
            }
            catch (RpcException exception) when (FailureRule.Of(exception) is { Action: FailureAction.Report, MayBeApplied: false })
            {
                // The member has responded.
            }
            catch (Exception exception) when (exception is RpcException or ObjectDisposedException)
            {
                return false;
            }

            Interlocked.Exchange(ref _servedAt, Stopwatch.GetTimestamp());
            return true;
        }

        return false;
    }

    private async Task RunExamination()
    {
        try
        {
            var start = Stopwatch.GetTimestamp();
            var probe = Probe();
            await probe.EndsWithin(SlowTime).ConfigureAwait(false);
            if (ServedAt < start)
            {
                connection.Endpoint.MarkFailed(connection, "it does not serve a linearizable read.");
                await AbandonIfOthersServe(start, probe).ConfigureAwait(false);
            }
        }
        finally
        {
            Volatile.Write(ref _isExamining, 0);
        }
    }

    private async Task AbandonIfOthersServe(long start, Task probe)
    {
        var received = connection.Transports.ReceivedBytes;
        var silentSince = start;
        long? otherServedFirst = null;
        while (ServedAt < start && connection.HasCalls && !all.Closed.IsCancellationRequested)
        {
            if (connection.Transports.ReceivedBytes - received > TransferBytes)
            {
                received = connection.Transports.ReceivedBytes;
                silentSince = Stopwatch.GetTimestamp();
            }

            var otherServedLast = all.ExamineOthers(connection);
            otherServedFirst ??= otherServedLast > start ? otherServedLast : null;
            var lead = otherServedFirst is { } first ? Stopwatch.GetElapsedTime(first, otherServedLast) : TimeSpan.Zero;
            if (lead >= MinLead && Stopwatch.GetElapsedTime(silentSince) >= MinSilence)
            {
                otherServedFirst = otherServedLast;
                connection.Transports.TimeOutHandshakes();
                _ = Interlocked.Exchange(ref _abandoned, new CancellationTokenSource()).CancelAsync();
            }

            probe = probe.IsCompleted ? Probe() : probe;
            await Task.Delay(CheckInterval).ConfigureAwait(false);
        }
    }
}
