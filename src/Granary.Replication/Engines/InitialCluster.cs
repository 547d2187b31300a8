namespace Granary.Replication.Engines;

/// <summary>The founding members of a cluster. Every founder derives the same IDs from them, in the way that etcd does.</summary>
/// <param name="Members">Each member's name and peer URLs.</param>
/// <param name="Token">Distinguishes clusters that have the same members.</param>
public sealed record InitialCluster(IReadOnlyList<(string Name, IReadOnlyList<string> Urls)> Members, string Token = InitialCluster.DefaultToken)
{
    public const string DefaultToken = "etcd-cluster";

    /// <summary>Parses <c>NAME=URL,...</c>, where a name is repeated for each further URL of its member.</summary>
    /// <exception cref="FormatException">An entry has no name, or a URL occurs twice.</exception>
    public static InitialCluster Parse(string text, Func<string, string> normalizeUrl)
    {
        var entries = text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Select(entry => entry.Split('=', 2, StringSplitOptions.TrimEntries) is [var name, var url] ? (Name: name, Url: normalizeUrl(url)) : throw new FormatException($"\"{entry}\" is not NAME=URL"))
            .ToList();
        var shared = entries.GroupBy(static entry => entry.Url, UrlComparer.Instance)
            .FirstOrDefault(static same =>
                same.DistinctBy(static entry => entry.Name).Count() > 1 || same.Distinct().Count() < same.Count());
        return shared?.Key is { } duplicate
            ? throw new FormatException($"{duplicate} occurs twice: each member needs its own peer URL")
            : new InitialCluster([.. entries.GroupBy(static entry => entry.Name, static entry => entry.Url).Select(static member => (member.Key, (IReadOnlyList<string>)[.. member]))]);
    }

    /// <summary>Returns why a member is not listed with its own peer URLs, in etcd's words; null if it is.</summary>
    public string? ErrorOf(string name, IReadOnlyList<string> peerUrls) => Members.FirstOrDefault(member => member.Name == name).Urls switch
    {
        null => $"couldn't find local name \"{name}\" in the initial cluster configuration",
        var urls when !UrlComparer.ResolveAlike(urls, peerUrls) =>
            $"--initial-cluster has {string.Join(',', urls.Select(url => $"{name}={url}"))} but missing from --initial-advertise-peer-urls={string.Join(',', peerUrls)}",
        _ => null,
    };

    public IReadOnlyList<string> UrlsOf(string name) => Members.First(member => member.Name == name).Urls;
}
