using Granary.Grains.Placement;
using Granary.Grains.Watches;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Orleans.Runtime;

namespace Granary.Api.Services;

/// <summary>This silo's watch hub, and streams of watchers at it.</summary>
internal sealed class Watches(
    StoreGrainFactory grains, ILocalSiloDetails silo, WatchStreams streams, WatchBudget budget, ApiOptions options)
{
    public IWatchHubGrain Hub { get; } = grains.GetGrain<IWatchHubGrain>(silo.SiloAddress.ToParsableString());

    /// <summary>Opens a stream; <see cref="Close"/> frees it.</summary>
    public (long Stream, WatchSendBuffer SendBuffer) Open(bool requiresLeader)
    {
        var sendBuffer = new WatchSendBuffer(options.WatchStreamBufferBytes, requiresLeader, budget);
        return (streams.Open(sendBuffer), sendBuffer);
    }

    public async ValueTask Close(long stream)
    {
        streams.Close(stream);
        try
        {
            await Hub.Close(stream);
        }
        catch (Exception exception) when (exception is OrleansException or TimeoutException or OperationCanceledException)
        {
            // The silo stops, and the hub with it.
        }
    }

    /// <summary>Watches on a caller's behalf for a service of this server; until the watch is disposed.</summary>
    public async Task<OwnWatch> Watch(WatchCreateRequest request, Caller caller)
    {
        var (stream, sendBuffer) = Open(requiresLeader: false);
        await Hub.Create(stream, request, caller);
        return new OwnWatch(this, stream, sendBuffer);
    }
}
