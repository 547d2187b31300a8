using Granary.Storage.Replicas.Records;

namespace Granary.Replication.Engines;

/// <summary>The version of the formats that the members of a cluster share: log records, messages and the database schema.</summary>
/// <remarks>
/// Each member publishes the highest version that its release supports. The cluster version is the lowest of those, and never falls. A release that adds a
/// shared format increases <see cref="Supported"/>, and uses the format only from that cluster version on. Old and new members can so run side by side.
/// </remarks>
public static class ClusterVersion
{
    public const int First = 1;

    /// <summary>Adds the records that change ranges and limits, and the grain call that reports a member's load.</summary>
    public const int RangesAndLimits = 2;

    /// <summary>Adds the records of write origins and of lease checkpoints.</summary>
    public const int WriteOrigins = 3;

    /// <summary>Adds external identities to the caller of a grain.</summary>
    public const int ExternalIdentities = 3;

    /// <summary>Lets a member use blob files, after which it cannot return to an earlier release.</summary>
    public const int BlobFiles = 3;

    /// <summary>Adds the catalog of named stores, and their connections on the peer port.</summary>
    public const int NamedStores = 4;

    /// <summary>Adds zones, repair and retired ports to the catalog, and the record that bumps a recovered store's revision.</summary>
    public const int StoreRepair = 5;

    /// <summary>Adds a named store's own CAs, rates and advertised URLs, and the grain call that bumps the revision.</summary>
    public const int Tenants = 5;

    /// <summary>The highest version that this release supports. Only the tests of rolling upgrades set it, to emulate the next release.</summary>
    public static int Supported { get; internal set; } = StoreRepair;

    /// <summary>Returns the cluster version for members that support the given ones. A member that has never started has 0, and is checked when it does.</summary>
    public static int Raised(int current, IEnumerable<int> maxVersions) => Math.Max(current, maxVersions.Where(static version => version > 0).DefaultIfEmpty().Min());

    /// <summary>
    /// Returns the version that a member publishes while it holds an upgrade: the one that the cluster has without it. A new cluster has no
    /// release to return to, and gets the newest.
    /// </summary>
    /// <param name="current">The cluster version.</param>
    /// <param name="maxVersions">The versions that the members have published so far, including this member's previous process.</param>
    public static int Held(int current, IReadOnlyCollection<int> maxVersions) =>
        maxVersions.Any(static version => version > 0) ? Math.Min(Supported, Raised(current, maxVersions)) : Supported;

    /// <summary>
    /// Returns the version of a single server that holds an upgrade: the highest one that leaves its store in a format. No other member
    /// records which release it had.
    /// </summary>
    public static int HeldAt(byte storeFormat) => storeFormat switch
    {
        < StoreFormat.Extended => First,
        StoreFormat.Extended => RangesAndLimits,
        _ => WriteOrigins,
    };

    /// <exception cref="EngineFailedException">This release is too old for a cluster of that version.</exception>
    public static void Require(int version)
    {
        if (version > Supported)
        {
            throw new EngineFailedException(
                $"the cluster has version {version}, but this release supports up to {Supported}: run the release of the other members, or a newer one");
        }
    }
}
