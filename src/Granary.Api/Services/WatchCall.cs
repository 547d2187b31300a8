using System.Diagnostics;
using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Grains.Responses;
using Granary.Grains.Tracing;
using Granary.Grains.Watches;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>One Watch RPC: passes its requests to the hub, writes the responses from its send buffer, and runs the progress timer.</summary>
internal sealed class WatchCall(
    long stream, Func<Caller> findCaller, WatchSendBuffer sendBuffer, FlushBudget flushes, IWatchHubGrain hub, LocalMember member,
    ApiOptions options, TimeProvider time)
{
    // Ticks of different streams are spread by up to this fraction of the interval.
    private const double IntervalJitter = 0.1;

    private Task _ticking = Task.CompletedTask;

    /// <summary>Runs until the client disconnects, the send buffer fails, or <paramref name="ended"/> is canceled.</summary>
    public async Task Run(
        IRequestStream<WatchRequest> requests, WatchResponseWriter responses, CancellationTokenSource ended)
    {
        var receiving = Receive(requests, ended.Token);
        var sending = Send(responses, ended.Token);
        try
        {
            // A client that has closed its request stream continues to watch.
            if (await Task.WhenAny(receiving, sending, sendBuffer.Stall.Evicted) == receiving)
            {
                await receiving;
            }

            await await Task.WhenAny(sending, sendBuffer.Stall.Evicted);
        }
        finally
        {
            await ended.CancelAsync();
            await Task.WhenAll(receiving, sending, _ticking).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task Receive(IRequestStream<WatchRequest> requests, CancellationToken cancellationToken)
    {
        while (await requests.MoveNext(cancellationToken))
        {
            await sendBuffer.WaitToRequest(cancellationToken);
            var request = requests.Current;
            switch (request.RequestUnionCase)
            {
                case WatchRequest.RequestUnionOneofCase.CreateRequest:
                    await Create(request.CreateRequest);
                    if (request.CreateRequest.ProgressNotify && _ticking.IsCompleted)
                    {
                        _ticking = Tick(cancellationToken);
                    }

                    break;
                case WatchRequest.RequestUnionOneofCase.CancelRequest:
                    await hub.Cancel(stream, request.CancelRequest.WatchId);
                    break;
                case WatchRequest.RequestUnionOneofCase.ProgressRequest:
                    await hub.RequestProgress(stream);
                    break;
            }
        }
    }

    private async Task Create(WatchCreateRequest request)
    {
        try
        {
            await hub.Create(stream, request, findCaller());
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.InvalidAuthToken)
        {
            await hub.Refuse(stream, WatchAccess.Reason(exception.Error));
        }
    }

    private async Task Tick(CancellationToken cancellationToken)
    {
        var interval = options.WatchProgressNotifyInterval * (1 + (Random.Shared.NextDouble() * IntervalJitter));
        using var timer = new PeriodicTimer(interval, time);
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            await hub.NotifyProgress(stream);
        }
    }

    private async Task Send(WatchResponseWriter responses, CancellationToken cancellationToken)
    {
        while (true)
        {
            await sendBuffer.WaitToTake(cancellationToken);
            using var sender = flushes.StartSending();
            var unflushedBytes = 0;
            bool hasSpaceAgain;
            while (sendBuffer.TryTake(out var outgoing, out var hasMore, out hasSpaceAgain))
            {
                // The hub reads the next events while these are written.
                var resuming = hasSpaceAgain ? hub.Resume(stream).AsTask() : Task.CompletedTask;
                member.Complete(outgoing.Response.Header);
                unflushedBytes += outgoing.SizeBytes;
                var isFlushed = !hasMore || unflushedBytes >= flushes.Bytes || sendBuffer.HasDeferred;
                if (isFlushed)
                {
                    unflushedBytes = 0;
                }

                using (StartDelivery(outgoing))
                {
                    await responses.Write(outgoing, isFlushed, cancellationToken);
                }

                await resuming;
            }

            if (hasSpaceAgain)
            {
                await hub.Resume(stream);
            }
        }
    }

    /// <summary>Starts a delivery span in the trace of its commit, linked to it; null if the commit is not sampled.</summary>
    private static Activity? StartDelivery(in OutgoingResponse outgoing)
    {
        if (outgoing.CommitTrace is null || !ActivityContext.TryParse(outgoing.CommitTrace, null, out var commit))
        {
            return null;
        }

        var span = GrainTrace.Source.StartActivity(ActivityKind.Producer, commit, links: [new ActivityLink(commit)], name: "watch delivery");
        span?.SetTag("granary.watch.id", outgoing.Response.WatchId);
        span?.SetTag("granary.revision", outgoing.Response.Header.Revision);
        return span;
    }
}
