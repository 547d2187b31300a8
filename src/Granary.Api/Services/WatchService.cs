using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Routing;
using Granary.Grains.Watches;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace Granary.Api.Services;

/// <summary>The Watch service: each call is a stream of watchers at this silo's hub.</summary>
internal sealed class WatchService(
    Callers callers,
    Watches watches,
    WatchBudget budget,
    LocalMember member,
    LongRunningCalls longRunning,
    ApiOptions options,
    TimeProvider time,
    ILogger<WatchService> logger)
{
    public async Task Watch(
        IRequestStream<WatchRequest> requests, IResponseStream<IMessage> responses, CallContext call)
    {
        var (stream, sendBuffer) = watches.Open(call.RequiresLeader);
        try
        {
            (call as IPacedCall)?.Pace(budget.Flushes, sendBuffer.Stall);
            using var ended = longRunning.Begin(call);
            var watch = new WatchCall(stream, () => callers.OfWatch(call), sendBuffer, budget.Flushes, watches.Hub, member, options, time);
            var writer = new WatchResponseWriter(
                responses, isPaced: call is IPacedCall, options.MaxMessageBytes, () => watches.Hub.Resume(stream), logger);
            await watch.Run(requests, writer, ended);
        }
        catch (OperationCanceledException exception) when ((exception is CallerDisconnectedException || call.CancellationToken.IsCancellationRequested) && !call.IsPastDeadline)
        {
            throw new EtcdException(EtcdError.WatchCanceled);
        }
        finally
        {
            await watches.Close(stream);
        }
    }
}
