using Orleans.Runtime;

namespace Granary.Streams;

/// <summary>
/// The names of the commit streams. Each silo publishes the commits of its own replica, so all silos' streams carry the same commits. A
/// silo has two streams: one to which any grain may subscribe, and an internal one for its watches.
/// </summary>
public static class CommitStream
{
    /// <summary>
    /// The name of the stream provider for application grains. Its subscriptions are stored in the memory of an arbitrary silo, and are
    /// lost if that silo fails.
    /// </summary>
    public const string ProviderName = "granary";

    /// <summary>
    /// The name of the stream provider for the silo's watches. Its only subscriber is implicit, so it does not depend on any other silo.
    /// </summary>
    public const string WatchProviderName = "granary-watches";

    /// <summary>The namespace of the watch streams.</summary>
    public const string WatchNamespace = "granary-watches";

    private const string Namespace = "commits";

    /// <summary>Returns the ID of a silo's commit stream. A sequence token from one silo's stream is valid on every other silo's.</summary>
    public static StreamId Of(SiloAddress silo) => StreamId.Create(Namespace, silo.ToParsableString());

    /// <summary>Returns the ID of a silo's watch stream.</summary>
    public static StreamId WatchesOf(SiloAddress silo) => StreamId.Create(WatchNamespace, silo.ToParsableString());
}
