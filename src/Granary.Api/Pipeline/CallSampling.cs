using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Services;
using Granary.Grains.Usage;
using Granary.Mvcc.Keys;
using Granary.Protos.Concurrency;
using Granary.Storage.Usage;

namespace Granary.Api.Pipeline;

/// <summary>The pipeline's stage that samples calls for the usage report.</summary>
internal sealed class CallSampling(RequestSamples samples, Callers callers)
{
    /// <param name="call">The call.</param>
    /// <param name="request">Its request; null for a stream of requests.</param>
    /// <param name="timestamp">The current stopwatch timestamp.</param>
    public void Count(CallContext call, IMessage? request, long timestamp) =>
        samples.Count(timestamp, (callers, call, request), static state => Describe(state.request, state.callers.NameOf(state.call), state.call));

    private static RequestSample Describe(IMessage? request, string? user, CallContext call)
    {
        var keys = ContenderKey(request) is { } contender ? [(new KeyRange(contender, ByteString.Empty), true)] : RequestKeys.Of(request);
        var (picked, isWrite) = keys.Count == 0 ? default : keys[Random.Shared.Next(keys.Count)];
        var address = call.RemoteEndPoint?.Address is { } remote ? (remote.IsIPv4MappedToIPv6 ? remote.MapToIPv4() : remote).ToString() : call.Peer;
        return new RequestSample(keys.Count == 0 ? null : SampledVersion.Shorten(picked.Start.Span), isWrite, keys.Count, user, address);
    }

    private static ByteString? ContenderKey(IMessage? request) => request switch
    {
        LockRequest @lock => ContenderQueue.Prefix(@lock.Name),
        CampaignRequest campaign => ContenderQueue.Prefix(campaign.Name),
        UnlockRequest unlock => unlock.Key,
        ProclaimRequest proclaim => proclaim.Leader?.Key,
        ResignRequest resign => resign.Leader?.Key,
        _ => null,
    };
}
