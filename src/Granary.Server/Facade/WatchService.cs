using Granary.Log.Commits;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Server.Configuration;
using Granary.Server.Identity;
using Granary.Server.Metrics;
using Grpc.Core;

namespace Granary.Server.Facade;

/// <summary>The Watch service: every rpc is a stream of watchers at this silo's hub.</summary>
internal sealed class WatchService(
    Callers callers,
    Watches watches,
    Member member,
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
