using Google.Protobuf;
using Granary.Grains.Placement;
using Granary.Hosting.InProcess;
using Granary.Orleans.Client;
using Grpc.Core;
using Microsoft.Extensions.Options;
using Orleans.Concurrency;
using Orleans.Configuration;
using Orleans.GrainDirectory;
using Orleans.Placement;
using Orleans.Runtime;

namespace Granary.Hosting.OrleansClients;

/// <summary>Passes the unary calls of Orleans clients to the request pipeline. It has no state, and runs on the silo whose gateway received the call.</summary>
[Reentrant, PreferLocalPlacement, GrainDirectory(KeyedGrainDirectory.OfThisSilo)]
internal sealed class UnaryCallGrain(InProcessAdapter adapter, IOptions<SiloMessagingOptions> messaging, IHostApplicationLifetime lifetime)
    : Grain, IUnaryCallGrain
{
    // Outside the grain's turns, so that calls run in parallel.
    public Task<StoreResponse> Call(StoreRequest request, TimeSpan timeout, Delivery delivery, CancellationToken cancellationToken) =>
        OrleansCalls.Rejection(delivery, lifetime) is { } rejection
            ? Task.FromResult(rejection)
            : Task.Run(() => Serve(request, timeout, cancellationToken), CancellationToken.None);

    private async Task<StoreResponse> Serve(StoreRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        ends.CancelAfter(timeout);
        RequestContext.Clear();
        try
        {
            using var call = new InProcessCall(
                request.Method, CallOrigin.Of(request), requiresLeader: false, ends.Token, cancellationToken);
            var response = await adapter.Call(adapter.Parse(request.Method, request.Message), call);
            var (bytes, maxBytes) = (response.CalculateSize(), messaging.Value.MaxMessageBodySize - StoreResponse.EnvelopeBytes);

            // Unknown, because the request may have been a write that is now committed.
            return bytes <= maxBytes ? StoreResponse.Last([response.ToByteArray()]) : StoreResponse.Failure(new Status(
                StatusCode.Unknown, $"The response has {bytes} bytes, but an Orleans message holds only {maxBytes}. Read the range in pages, or use a gRPC client."));
        }
        catch (RpcException exception)
        {
            return StoreResponse.Failure(exception.Status);
        }
    }
}
