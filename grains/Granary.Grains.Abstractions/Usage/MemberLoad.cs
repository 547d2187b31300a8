namespace Granary.Grains.Usage;

/// <summary>Bounded samples of a member's recent requests and of its watchers, and its quota.</summary>
/// <param name="Requests">The requests.</param>
/// <param name="IsEstimate">Whether any request, or any key of a request, is left out.</param>
/// <param name="Watchers">The watchers.</param>
/// <param name="QuotaBytes">The member's storage quota; negative for none, and 0 from a release that does not report it.</param>
[GenerateSerializer, Immutable, Alias("Granary.MemberLoad")]
public sealed record MemberLoad(
    [property: Id(0)] RequestSample[] Requests,
    [property: Id(1)] bool IsEstimate,
    [property: Id(2)] WatcherSample[] Watchers,
    [property: Id(3)] long QuotaBytes = 0)
{
    /// <summary>The quota that the member's disk allows; 0 from a release that does not report it.</summary>
    [Id(4)]
    public long DiskQuotaBytes { get; init; }

    /// <summary>Whether the member asks for the quota that the voters' disks allow.</summary>
    [Id(5)]
    public bool IsQuotaFromDisk { get; init; }
}
