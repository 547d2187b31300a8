using Granary.Protos;

namespace Granary.Client;

/// <summary>One watch response from a server. It may contain only a fragment of a revision.</summary>
internal sealed record WatchPart
{
    /// <summary>The store's revision when the response was created.</summary>
    public long StoreRevision { get; init; }

    public ulong ClusterId { get; init; }

    /// <summary>Whether this response confirms that the watch was created.</summary>
    public bool IsCreation { get; init; }

    /// <summary>Why the server canceled the watch, or null if it did not.</summary>
    public string? Refusal { get; init; }

    /// <summary>The oldest available revision if the watch's next revision has been compacted, otherwise 0.</summary>
    public long CompactRevision { get; init; }

    /// <summary>Whether the revision continues in the next response.</summary>
    public bool IsFragment { get; init; }

    public required WatchEvent[] Events { get; init; }

    public static WatchPart Of(WatchResponse response) => new()
    {
        StoreRevision = response.Header?.Revision ?? 0,
        ClusterId = response.Header?.ClusterId ?? 0,
        IsCreation = response.Created,
        Refusal = response.Canceled ? response.CancelReason : null,
        CompactRevision = response.CompactRevision,
        IsFragment = response.Fragment,
        Events = [.. response.Events.Select(WatchEvent.Of)],
    };
}
