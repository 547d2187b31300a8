using Google.Protobuf;
using Granary.Grains.Placement;
using Granary.Hosting.InProcess;
using Granary.Orleans.Client;
using Grpc.Core;
using Orleans.GrainDirectory;
using Orleans.Placement;
using Orleans.Runtime;

namespace Granary.Hosting.OrleansClients;

/// <summary>Holds one watch or snapshot stream of an Orleans client, on the silo whose gateway received it.</summary>
/// <remarks>
/// Orleans does not report a client that has disappeared, so the grain ends a stream that is no longer read. A client whose calls move to another gateway
/// reaches a grain without a stream, and gets the same error.
/// </remarks>
[PreferLocalPlacement, GrainDirectory(KeyedGrainDirectory.OfThisSilo)]
internal sealed class StreamCallGrain(InProcessAdapter adapter, IHostApplicationLifetime lifetime) : Grain, IStreamCallGrain
{
    // A batch ends with the response that reaches this size.
    private const int BatchBytes = 1 << 20;

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(1);

    private InProcessStream<byte[]>? _stream;
    private IGrainTimer? _idle;

    // A late cancellation activates a grain too.
    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        _idle = this.RegisterGrainTimer(Close, IdleTimeout, Timeout.InfiniteTimeSpan);
        return Task.CompletedTask;
    }

    public async Task<StoreResponse> Open(StoreRequest request, Delivery delivery, CancellationToken cancellationToken)
    {
        if (OrleansCalls.Rejection(delivery, lifetime) is { } rejection)
        {
            return End(rejection);
        }

        try
        {
            _stream ??= new InProcessStream<byte[]>(
                adapter, request.Method, adapter.Parse(request.Method, request.Message), CallOrigin.Of(request), static response => response.ToByteArray(), CancellationToken.None);
        }
        catch (RpcException exception)
        {
            return End(StoreResponse.Failure(exception.Status));
        }

        return await NextBatch(cancellationToken);
    }

    public Task<StoreResponse> Read(Delivery delivery, CancellationToken cancellationToken) =>
        OrleansCalls.Rejection(delivery, lifetime) is { } rejection ? Task.FromResult(End(rejection)) : NextBatch(cancellationToken);

    public Task Close()
    {
        DeactivateOnIdle();
        return Task.CompletedTask;
    }

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) => _stream?.DisposeAsync().AsTask() ?? Task.CompletedTask;

    private async Task<StoreResponse> NextBatch(CancellationToken cancellationToken)
    {
        if (_stream is not { Responses: var responses })
        {
            return End(StoreResponse.Failure(new Status(
                StatusCode.Unavailable, $"The stream has ended, because the client changed its gateway or did not read for {IdleTimeout.TotalSeconds} seconds.")));
        }

        _idle!.Change(IdleTimeout, Timeout.InfiniteTimeSpan);
        using var poll = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        poll.CancelAfter(IStreamCallGrain.PollTime);
        try
        {
            if (!await responses.WaitToReadAsync(poll.Token))
            {
                return End(StoreResponse.Last([]));
            }
        }
        catch (RpcException exception)
        {
            return End(StoreResponse.Failure(exception.Status));
        }
        catch (OperationCanceledException) when (poll.IsCancellationRequested)
        {
            return cancellationToken.IsCancellationRequested ? End(StoreResponse.Failure(Status.DefaultCancelled)) : StoreResponse.Part([]);
        }

        var batch = new List<byte[]>();
        for (var bytes = 0; bytes < BatchBytes && responses.TryRead(out var next); bytes += next.Length)
        {
            batch.Add(next);
        }

        return StoreResponse.Part([.. batch]);
    }

    private StoreResponse End(StoreResponse last)
    {
        DeactivateOnIdle();
        return last;
    }
}
