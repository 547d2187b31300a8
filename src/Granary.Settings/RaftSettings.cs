using Granary.Replication.Engines;
using Founders = Granary.Replication.Engines.InitialCluster;

namespace Granary.Settings;

/// <summary>The flags of the Raft engine. The engine's <c>RaftEngineOptions</c> describes them.</summary>
internal sealed record RaftSettings
{
    /// <summary>The text of the flag. It is parsed only for this engine, because the others ignore it.</summary>
    public string? InitialCluster { get; init; }

    public string Token { get; init; } = Founders.DefaultToken;

    /// <summary>Null for the default, which depends on the kind of host.</summary>
    public TimeSpan? InitialClusterWait { get; init; }

    public bool IsJoining { get; init; }

    public bool IsWitness { get; init; }

    public bool IsReadReplica { get; init; }

    public bool ForcesNewCluster { get; init; }

    public bool ChecksReconfiguration { get; init; } = true;

    public long LogBytes { get; init; } = DefaultLogBytes;

    // A witness keeps four times as much, which must not exceed a third of the heap.
    private static long DefaultLogBytes => Math.Min(EngineDefaults.RaftLogBytes, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 12);

    public long? WitnessLogBytes { get; init; }

    public bool NamesSeveralMembers => InitialCluster?.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
        .DistinctBy(static member => member.Split('=')[0].Trim()).Count() > 1;

    public static IReadOnlyList<string> PeerUrlsOf(ServerOptions options) => [.. options.AdvertisedPeerUrls.Select(static url => url.TrimEnd('/'))];

    /// <exception cref="SettingsException">The flag is malformed.</exception>
    public static Founders InitialClusterOf(ServerOptions options)
    {
        try
        {
            var members = options.Raft.InitialCluster is { } text
                ? Founders.Parse(text, static url => FlagValues.Urls(url) is [var one] ? one.TrimEnd('/') : throw new FormatException("a member has no URL"))
                : new Founders([(options.Name, PeerUrlsOf(options))]);
            return members with { Token = options.Raft.Token };
        }
        catch (FormatException exception)
        {
            throw new SettingsException($"--initial-cluster: {exception.Message}");
        }
    }
}
