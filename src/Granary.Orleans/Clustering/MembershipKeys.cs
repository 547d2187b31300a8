using System.Globalization;
using Granary.Client;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>
/// The keys of a cluster's membership: the table version, and a row and a heartbeat time for each silo. The heartbeat has its own key, so
/// that updating it changes nothing that other silos watch.
/// </summary>
internal sealed class MembershipKeys(string clusterId)
{
    private readonly string _prefix = OrleansKeys.Membership(clusterId);

    public KeyRange All => KeyRange.Prefix(_prefix);

    /// <summary>All <see cref="SiloOfMember"/> keys.</summary>
    public KeyRange Members => KeyRange.Prefix($"{_prefix}members/");

    public string Version => $"{_prefix}version";

    public string Row(SiloAddress silo) => $"{_prefix}silos/{silo.ToParsableString()}";

    public string IsAlive(SiloAddress silo) => $"{_prefix}alive/{silo.ToParsableString()}";

    /// <summary>Holds the address of the last silo that ran in the process of a member of the store.</summary>
    public string SiloOfMember(ulong member) => $"{_prefix}members/{member:x}";

    /// <summary>Holds the ID of the store in which a silo has started. Silos of earlier releases have none.</summary>
    public string Origin(SiloAddress silo) => $"{_prefix}origins/{silo.ToParsableString()}";

    /// <summary>Exists from when another silo doubts that a silo runs, until that silo deletes it.</summary>
    public string Challenge(SiloAddress silo) => $"{_prefix}challenges/{silo.ToParsableString()}";

    /// <summary>Returns the silo of an origin key, or null for any other key.</summary>
    public SiloAddress? OriginOf(Bytes key) => Silo(key, "origins/");

    /// <summary>Returns the member of a <see cref="SiloOfMember"/> key, or null for any other key.</summary>
    public ulong? MemberOf(Bytes key) =>
        NameIn("members/", key) is { } name ? ulong.Parse(name, NumberStyles.HexNumber, CultureInfo.InvariantCulture) : null;

    /// <summary>Returns the silo of a row key, or null for any other key.</summary>
    public SiloAddress? SiloOf(Bytes key) => Silo(key, "silos/");

    /// <summary>Returns the silo of a heartbeat key, or null for any other key.</summary>
    public SiloAddress? AliveOf(Bytes key) => Silo(key, "alive/");

    private SiloAddress? Silo(Bytes key, string folder) => NameIn(folder, key) is { } name ? SiloAddress.FromParsableString(name) : null;

    private string? NameIn(string folder, Bytes key)
    {
        var text = key.ToString();
        return text.StartsWith(_prefix + folder, StringComparison.Ordinal) ? text[(_prefix.Length + folder.Length)..] : null;
    }
}
