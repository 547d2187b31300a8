using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>What <c>--initial-cluster</c> means after the first start: which processes may join, and where to find members.</summary>
/// <remarks>
/// The list alone adds no member. A listed process adds itself when it registers, with the ID that it would have as a founder, so a crash
/// leaves no member behind that has never run. A list that lacks this member's own name and URL is outdated, and has no effect.
/// </remarks>
internal sealed class ListedMembers(RaftEngineOptions options)
{
    /// <summary>Whether the list has other members, and this one with its name and URLs.</summary>
    public bool IsCurrent { get; } = options is { Host: null, IsReadReplica: false, InitialCluster.Members.Count: > 1 }
        && options.InitialCluster.ErrorOf(options.Name, options.PeerUrls) is null;

    /// <summary>The URLs at which a process may add itself.</summary>
    public IEnumerable<string> Urls => IsCurrent ? Others(options).SelectMany(static member => member.Urls) : [];

    public static IEnumerable<(string Name, IReadOnlyList<string> Urls)> Others(RaftEngineOptions options) =>
        options.InitialCluster.Members.Where(member => member.Name != options.Name);

    /// <summary>Where else to look for a member. Its IDs identify it there, so a wrong URL does no harm.</summary>
    public IEnumerable<string> UrlsOf(string? name) =>
        IsCurrent ? Others(options).Where(member => member.Name == name).SelectMany(static member => member.Urls) : [];

    /// <summary>Adds a process that a member has listed, unless it is or was a member.</summary>
    /// <exception cref="EngineFailedException">Another member has its peer URL.</exception>
    public void Admit(ClusterState state, ulong id)
    {
        if (state.Find(id) is not null || state.Removed.Contains(id))
        {
            return;
        }

        var urls = IsCurrent ? options.InitialCluster.UrlsOf(options.Name) : options.PeerUrls;
        if (state.FindAt(urls) is { } other)
        {
            throw new EngineFailedException(
                $"member {other.Id:x} was added with this peer URL meanwhile: start with an empty data directory to become that member");
        }

        state.Members.Add(new MemberRow { Id = id, PeerUrls = { urls } });
    }
}
