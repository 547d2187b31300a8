using System.Text.RegularExpressions;
using Granary.Mvcc;
using Granary.Protos.Admin;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;
using Granary.Settings;

namespace Granary.Hosting.NamedStores;

/// <summary>Converts between a store's row and the settings of the API.</summary>
internal static partial class StoreRowSettings
{
    public const string AnyClient = "*";

    private const int MaxClients = 32;

    // X.509 allows 64 characters, and some issuers exceed that.
    private const int MaxClientLength = 128;

    // A lower rate is most likely a number without its unit.
    private const int MinBytesPerSecond = 10_000;

    private const int MaxUrls = 8;
    private const int MaxUrlLength = 280;

    private static readonly TimeSpan MaxRetention = TimeSpan.FromDays(3650);

    public static StoreSettings Of(StoreRow row) => new()
    {
        Replicas = row.WantedReplicas,
        Port = row.Port,
        QuotaBytes = row.QuotaBytes,
        Retention = new StoreRetention { Milliseconds = row.RetentionMilliseconds, Revisions = row.RetentionRevisions },
        Clients = new StoreClients { CommonNames = { row.AllowedClients } },
        Trust = new StoreTrust { Certificates = { row.TrustedCas } },
        Advertise = new StoreAdvertisement { ClientUrls = { row.AdvertisedUrls } },
        MaxRequestsPerSecond = row.MaxRequestsPerSecond,
        MaxBytesPerSecond = row.MaxBytesPerSecond,
    };

    /// <summary>Returns a new row with a member's defaults.</summary>
    /// <exception cref="Mvcc.Errors.EtcdException">The name is invalid.</exception>
    public static StoreRow New(string name, StoreSettings? settings, ServerOptions member)
    {
        Require(
            Label().IsMatch(name),
            $"{CatalogErrors.Quoted(name)} is not a store's name: use up to 63 lowercase letters, digits and inner hyphens, as in team-a");
        Require(name != "default", "the name \"default\" is reserved for the default store");
        return new StoreRow
        {
            Id = RandomId.New(),
            Name = name,
            WantedReplicas = settings is { HasReplicas: true } ? settings.Replicas : 3,
            QuotaBytes = member.QuotaBackendBytes,
            RetentionMilliseconds = (long)Math.Ceiling(member.AutoCompaction.RetentionPeriod.TotalMilliseconds),
            RetentionRevisions = member.AutoCompaction.RetentionRevisions,
        };
    }

    /// <summary>Copies the settings that are present. The number of replicas is only checked, because it needs a plan.</summary>
    /// <exception cref="Mvcc.Errors.EtcdException">One is malformed.</exception>
    public static void Apply(StoreSettings settings, StoreRow row, ServerOptions member)
    {
        if (settings.HasReplicas)
        {
            Require(settings.Replicas is 1 or 3 or 5, $"a store has 1, 3 or 5 replicas, not {settings.Replicas}");
        }

        if (settings.HasPort && (settings.Port != row.Port || settings.Port == 0))
        {
            CheckPort(settings.Port, member.Stores);
            row.Port = settings.Port;
        }

        if (settings.HasQuotaBytes)
        {
            row.QuotaBytes = settings.QuotaBytes == 0 ? member.QuotaBackendBytes : Math.Max(-1, settings.QuotaBytes);
        }

        Require(settings.MaxRequestsPerSecond >= 0, "the request rate cannot be negative: 0 is no limit");
        Require(
            settings.MaxBytesPerSecond is 0 or >= MinBytesPerSecond,
            $"a byte rate of {settings.MaxBytesPerSecond} would stop the store: pass at least 10kB, such as 5MB, or 0 for no limit");
        row.MaxRequestsPerSecond = settings.HasMaxRequestsPerSecond ? settings.MaxRequestsPerSecond : row.MaxRequestsPerSecond;
        row.MaxBytesPerSecond = settings.HasMaxBytesPerSecond ? settings.MaxBytesPerSecond : row.MaxBytesPerSecond;

        if (settings.Retention is { } retention)
        {
            Require(
                Math.Min(retention.Milliseconds, retention.Revisions) == 0 && retention.Milliseconds <= MaxRetention.TotalMilliseconds,
                $"the retention is either a number of revisions or a time of at most {MaxRetention.TotalDays} days, and not negative");
            row.RetentionMilliseconds = retention.Milliseconds;
            row.RetentionRevisions = retention.Revisions;
        }

        if (settings.Clients is { CommonNames: var names })
        {
            Require(
                names.Count <= MaxClients && names.All(static name => name.Length is > 0 and <= MaxClientLength),
                $"a store allows at most {MaxClients} clients, each with a common name of 1 to {MaxClientLength} characters");
            row.AllowedClients.Clear();
            row.AllowedClients.Add(names.Distinct());
        }

        if (settings.Advertise is { ClientUrls: var urls })
        {
            Require(urls.Count <= MaxUrls, $"a store advertises at most {MaxUrls} URLs");
            var valid = urls.Select(ParseUrl).Distinct().ToList();
            row.AdvertisedUrls.Clear();
            row.AdvertisedUrls.Add(valid);
        }

        if (settings.Trust is { } trust)
        {
            row.TrustedCas.Clear();
            row.TrustedCas.Add(trust.Certificates.Distinct());
        }
    }

    // etcd's Go client dials the host and port as they are written, and has no default port.
    private static string ParseUrl(string text)
    {
        var trimmed = text.Trim().TrimEnd('/');
        var isValid = trimmed.Length <= MaxUrlLength && Uri.TryCreate(trimmed, UriKind.Absolute, out var url)
            && url is { Scheme: "http" or "https", PathAndQuery: "/", UserInfo: "", Fragment: "" }
            && trimmed.EndsWith($":{url.Port}", StringComparison.Ordinal);
        Require(isValid, $"{CatalogErrors.Quoted(text)} is not a client URL: write it as in https://team-a.example:2379, with the port");
        return trimmed.ToLowerInvariant();
    }

    private static void CheckPort(int port, StoreHostingOptions hosting)
    {
        if (port == 0)
        {
            Require(hosting.UrlPatterns.Count > 0, "a store needs a port, unless the members have --advertise-store-urls");
            return;
        }

        var (first, last) = hosting.Ports ?? (1, ushort.MaxValue);
        Require(port >= first && port <= last, $"port {port} is not in {first}-{last}{(hosting.Ports is null ? "" : " (--store-ports)")}");
    }

    private static void Require(bool holds, string error)
    {
        if (!holds)
        {
            throw CatalogErrors.Invalid(error);
        }
    }

    [GeneratedRegex(@"^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\z")]
    private static partial Regex Label();
}
