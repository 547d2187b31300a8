using System.Net;
using System.Net.Sockets;

namespace Granary.Replication.Engines;

/// <summary>Compares members' URLs by scheme, host and port, however each is spelled. Localhost is 127.0.0.1, as in a listen URL.</summary>
public sealed class UrlComparer : IEqualityComparer<string>
{
    private UrlComparer()
    {
    }

    public static UrlComparer Instance { get; } = new();

    /// <summary>Whether two lists have a URL in common.</summary>
    public static bool Overlap(IEnumerable<string> first, IEnumerable<string> second) => first.Intersect(second, Instance).Any();

    /// <summary>Whether two lists have the same URLs. As in etcd, host names are resolved if the lists differ otherwise.</summary>
    public static bool ResolveAlike(IReadOnlyList<string> first, IReadOnlyList<string> second)
    {
        if (first.ToHashSet(Instance).SetEquals(second))
        {
            return true;
        }

        var left = first.Select(Resolve).ToList();
        var right = second.Select(Resolve).ToList();
        return left.All(one => right.Any(one.Overlaps)) && right.All(one => left.Any(one.Overlaps));
    }

    public bool Equals(string? x, string? y) => x is null || y is null ? x == y : KeyOf(x) == KeyOf(y);

    public int GetHashCode(string obj) => KeyOf(obj).GetHashCode();

    private static Uri? Parse(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme is "http" or "https" ? url : null;

    private static Key KeyOf(string text) => Parse(text) is not { } url ? new Key("", text, 0)
        : url.Host == "localhost" ? KeyOf(url, IPAddress.Loopback)
        : IPAddress.TryParse(url.DnsSafeHost, out var address) ? KeyOf(url, address)
        : new Key(url.Scheme, url.Host.TrimEnd('.'), url.Port);

    private static Key KeyOf(Uri url, IPAddress address) =>
        new(url.Scheme, (address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address).ToString(), url.Port);

    private static HashSet<Key> Resolve(string text)
    {
        try
        {
            return Parse(text) is { HostNameType: UriHostNameType.Dns } url
                ? [KeyOf(text), .. Dns.GetHostAddresses(url.IdnHost).Select(address => KeyOf(url, address))]
                : [KeyOf(text)];
        }
        catch (SocketException)
        {
            return [KeyOf(text)];
        }
    }

    private readonly record struct Key(string Scheme, string Host, int Port);
}
