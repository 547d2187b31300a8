namespace Granary.Settings;

/// <summary>A member's flags for named stores.</summary>
internal sealed record StoreHostingOptions
{
    public const string Placeholder = "{store}";

    /// <summary>Each replica may hold this much, so it is far less than for the default store. The same holds for the backup.</summary>
    public const long DefaultLogBytes = 4 << 20;

    public const long DefaultBackupBufferBytes = 8 << 20;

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

    /// <summary>This member's failure domain; empty for none.</summary>
    public string Zone { get; init; } = "";

    /// <summary>How long a member must be down before its replicas are replaced; zero turns repair off.</summary>
    public TimeSpan RepairDelay { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Whether a new store gets a released port when no unused one is left.</summary>
    public bool ReusesPorts { get; init; }

    /// <summary>Null unless its flag is given, because a named store has another default. The same holds for the next two.</summary>
    public TimeSpan? HeartbeatInterval { get; init; }

    public long? LogBytes { get; init; }

    public long? BackupBufferBytes { get; init; }

    /// <summary>The warnings about given flags that do not apply to named stores. They are logged once the cluster has a store.</summary>
    public IReadOnlyList<string> Advisories { get; init; } = [];

    /// <summary>Returns the <see cref="Advisories"/> for the given settings.</summary>
    public static IEnumerable<string> AdvisoriesFor(ServerOptions options, IEnumerable<Setting> settings)
    {
        foreach (var flag in settings.Where(static one => one.Value.Length > 0).Select(static one => one.Flag.Name).Distinct())
        {
            var instead = flag switch
            {
                "raft-log-bytes" when options is { Stores.LogBytes: null, Raft.LogBytes: > DefaultLogBytes } => $"set --store-{flag}",
                "backup-buffer-bytes" when options is { Stores.BackupBufferBytes: null, Backup.BufferBytes: > DefaultBackupBufferBytes } =>
                    $"set --store-{flag}",
                "initial-range-splits" => "run `granary ranges split` at the store's endpoint",
                "oidc-issuer" => "use passwords or client certificates",
                "listen-orleans-url" => "use an etcd client",
                _ => null,
            };
            if (instead is not null)
            {
                yield return $"--{flag} applies only to the default store. For a named store, {instead}";
            }
        }
    }

    /// <exception cref="FormatException">The text is not a value that a Kubernetes label could have.</exception>
    public static string ParseZone(string text)
    {
        var zone = text.Trim();
        return zone.Length <= 63 && zone.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.')
            ? zone.ToLowerInvariant()
            : throw new FormatException($"\"{text}\" is not a zone: use up to 63 letters, digits and the characters -_. as in eu-west-1a");
    }

    /// <exception cref="FormatException">The text is neither a duration nor "off".</exception>
    public static TimeSpan ParseRepairDelay(string text) =>
        text.Equals("off", StringComparison.OrdinalIgnoreCase) ? TimeSpan.Zero : FlagValues.Duration(text);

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
            && url.PathAndQuery == "/" && StoreIn(pattern, url.Host) is "a";
        return isValid ? pattern : throw new FormatException(
            $"\"{text}\" is not of the form https://{Placeholder}.DOMAIN:PORT: only TLS carries the name, so use ports without it");
    }

    /// <summary>Returns the part of a host name that stands for the placeholder; empty if the name does not match the pattern.</summary>
    /// <remarks>Each request calls it, so it does not allocate.</remarks>
    public static ReadOnlySpan<char> StoreIn(string pattern, ReadOnlySpan<char> host)
    {
        var name = HostNameOf(host);
        var template = HostNameOf(pattern.AsSpan(Scheme.Length));
        if (template.IndexOf(Placeholder) is not (>= 0 and var start))
        {
            return [];
        }

        var after = template[(start + Placeholder.Length)..];
        var matches = name.Length > start + after.Length
            && name.StartsWith(template[..start], StringComparison.OrdinalIgnoreCase)
            && name.EndsWith(after, StringComparison.OrdinalIgnoreCase);
        return matches ? name[start..^after.Length] : [];
    }

    /// <summary>Removes the port and the final dot from a DNS name.</summary>
    public static ReadOnlySpan<char> HostNameOf(ReadOnlySpan<char> host) =>
        (host.IndexOf(':') is >= 0 and var colon ? host[..colon] : host).TrimEnd('.');

    /// <exception cref="SettingsException">A pattern would not reach its store, or would hide the default store.</exception>
    public static void Check(ServerOptions options)
    {
        foreach (var pattern in options.Stores.UrlPatterns)
        {
            if (!options.ListenClientUrls.Any(static url => url.IsSecure))
            {
                throw new SettingsException("--advertise-store-urls needs an https:// URL in --listen-client-urls");
            }

            if (options.AdvertiseClientUrls.FirstOrDefault(url => !StoreIn(pattern, new Uri(url).Host).IsEmpty) is { } hidden)
            {
                throw new SettingsException(
                    $"--advertise-store-urls: {pattern} also matches the default store's {hidden}: give the stores a domain of their own");
            }
        }
    }
}
