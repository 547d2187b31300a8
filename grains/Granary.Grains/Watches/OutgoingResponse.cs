using Granary.Protos;

namespace Granary.Grains.Watches;

/// <summary>A response on its way to a client.</summary>
/// <param name="Response">The response; its header lacks the ids of the member.</param>
/// <param name="SizeBytes">The response's approximate size in memory.</param>
/// <param name="MayFragment">Whether the client accepts fragments.</param>
/// <param name="CommitTrace">The trace context of the commit that the response reports, if it is sampled.</param>
public readonly record struct OutgoingResponse(WatchResponse Response, int SizeBytes, bool MayFragment = false, string? CommitTrace = null)
{
    /// <summary>If it is set, the response has no events yet, and its sender reads them from here before it takes the next.</summary>
    public DeferredResponse? Deferred { get; init; }
}
