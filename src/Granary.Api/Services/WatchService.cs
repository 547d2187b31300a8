using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Metrics;
using Granary.Api.Pipeline;
using Granary.Api.Routing;
using Granary.Hosting.Configuration;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>The Watch service: every rpc is a stream of watchers at this silo's hub.</summary>
internal sealed class WatchService(
    Callers callers,
    Watches watches,
    LocalMember member,
    LongRunningCalls longRunning,
    CallErrors errors,
    ServerOptions options,
    TimeProvider time) : Watch.WatchBase
{
    public override async Task Watch(
        IAsyncStreamReader<WatchRequest> requestStream, IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
    {
        var (stream, sendBuffer) = watches.Open(context.RequestHeaders.GetValue(RequiredLeader.Header) == RequiredLeader.Value);
        try
        {
            using var ended = longRunning.Begin(context);
            await new WatchCall(stream, () => callers.Of(context), sendBuffer, watches.Hub, member, options, time).Run(requestStream.Metered(context), responseStream.Metered(context), ended);
        }
        catch (Exception exception) when (CallErrors.IsDeparture(exception, context))
        {
            throw CallErrors.Of(EtcdError.WatchCanceled);
        }
        catch (Exception exception)
        {
            throw await errors.Map(exception, context);
        }
        finally
        {
            await watches.Close(stream);
        }
    }
}
