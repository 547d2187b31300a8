namespace Granary.Settings;

/// <summary>A member's flags for named stores.</summary>
internal sealed record StoreHostingOptions
{
    public const string Placeholder = "{store}";

    public static readonly (int First, int Last) DefaultPorts = (12379, 13402);

    private const string Scheme = "https://";

    /// <summary>URLs whose host name contains <see cref="Placeholder"/>.</summary>
    public IReadOnlyList<string> UrlPatterns { get; init; } = [];

    /// <summary>The ports that stores may have; null for any.</summary>
    public (int First, int Last)? Ports { get; init; }

    public int PortOffset { get; init; }

    /// <summary>The number of replicas that this member accepts.</summary>
    public int MaxStores { get; init; } = 100;

    /// <summary>How long the data of a deleted store is kept.</summary>
    public TimeSpan DeletedRetention { get; init; } = TimeSpan.FromDays(1);

    /// <exception cref="FormatException">The text is not a range of ports.</exception>
    public static (int First, int Last) ParsePorts(string text)
    {
        var ends = text.Split(['-', '\u2013'], StringSplitOptions.TrimEntries);
        var first = FlagValues.Number(ends[0]);
        var last = FlagValues.Number(ends[^1]);
        return ends.Length <= 2 && first >= 1 && first <= last && last <= ushort.MaxValue
            ? ((int)first, (int)last)
            : throw new FormatException($"\"{text}\" is not a range of ports, such as 12379-12478");
    }

    /// <exception cref="FormatException">The text is not an HTTPS URL with the placeholder in its host name.</exception>
    public static string ParsePattern(string text)
    {
        var pattern = text.ToLowerInvariant().TrimEnd('/');
        var isValid = pattern.StartsWith(Scheme, StringComparison.Ordinal)
            && Uri.TryCreate(pattern.Replace(Placeholder, "a", StringComparison.Ordinal), UriKind.Absolute, out var url)
            && url.PathAndQuery == "/" && StoreIn(pattern, url.Host) == "a";
        return isValid ? pattern : throw new FormatException(
            $"\"{text}\" is not of the form https://{Placeholder}.DOMAIN:PORT: only TLS carries the name, so use ports without it");
    }

    /// <summary>Returns the part of a host name that stands for the placeholder; null if the name does not match the pattern.</summary>
    public static string? StoreIn(string pattern, string hostName)
    {
        var name = hostName.ToLowerInvariant().TrimEnd('.');
        if (pattern[Scheme.Length..].Split(':')[0].TrimEnd('.').Split(Placeholder) is not [var before, var after])
        {
            return null;
        }

        var matches = name.Length > before.Length + after.Length
            && name.StartsWith(before, StringComparison.Ordinal) && name.EndsWith(after, StringComparison.Ordinal);
        return matches ? name[before.Length..^after.Length] : null;
    }

    /// <exception cref="SettingsException">A pattern would not reach its store, or would hide the default store.</exception>
    public static void Check(ServerOptions options)
    {
        foreach (var pattern in options.Stores.UrlPatterns)
        {
            if (!options.ListenClientUrls.Any(static url => url.IsSecure))
            {
                throw new SettingsException("--advertise-store-urls needs an https:// URL in --listen-client-urls");
            }

            if (options.AdvertiseClientUrls.FirstOrDefault(url => StoreIn(pattern, new Uri(url).Host) is not null) is { } hidden)
            {
                throw new SettingsException(
                    $"--advertise-store-urls: {pattern} also matches the default store's {hidden}: give the stores a domain of their own");
            }
        }
    }
}
