using System.Collections.Concurrent;
using System.Text;
using Granary.Client;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Indexes;

/// <summary>The keys of a service's indexes. Those of one definition are in its <see cref="IndexFolder"/>.</summary>
internal sealed class IndexKeys(IOptions<ClusterOptions> cluster)
{
    private readonly ConcurrentDictionary<StateIndex, string> _prefixes = new();

    public string Prefix { get; } = OrleansKeys.Indexes(cluster.Value.ServiceId);

    /// <summary>The prefix of all of the service's states.</summary>
    public Bytes States { get; } = OrleansKeys.Storage(cluster.Value.ServiceId);

    /// <summary>A txn that maintains indexes puts this key, with their tags. A watch of the states therefore gets it.</summary>
    public Bytes Mark { get; } = OrleansKeys.Storage(cluster.Value.ServiceId) + "!indexed";

    /// <summary>A recovery from a backup writes this key with the states. A mark that it restores with them means nothing.</summary>
    public Bytes Recoveries { get; } = OrleansKeys.Storage(cluster.Value.ServiceId) + RecoveryNotice.Name;

    /// <summary>Returns the prefix of all definitions of an index.</summary>
    public string AllDefinitions(Type stateType, string name) =>
        $"{Prefix}{Uri.EscapeDataString($"{stateType}")}/{Uri.EscapeDataString(name)}/";

    public string AllDefinitions(StateIndex index) =>
        _prefixes.GetOrAdd(index, static (index, keys) => keys.AllDefinitions(index.StateType, index.Name), this);

    /// <summary>Returns the prefix of each definition's <see cref="IndexRecord"/>, which its ID follows.</summary>
    public string Records(StateIndex index) => $"{AllDefinitions(index)}!records/";

    /// <summary>Returns the prefix of each definition's <see cref="IndexFolder.Claims"/>.</summary>
    /// <remarks>Silos of 0.2.0-alpha.0.1561 would delete it below the index's own prefix.</remarks>
    public string AllClaims(Type stateType, string name) =>
        $"{Prefix}!claims/{StateIndex.Hash($"{stateType} {name}", bytes: 6)}/";

    /// <summary>Reads the key of an entry in any of the index's folders.</summary>
    public (string Value, Bytes State) Parse(StateIndex index, Bytes entry)
    {
        // The prefix is escaped, so it has one byte for each character.
        var rest = entry.Span[AllDefinitions(index).Length..];
        rest = rest[(rest.IndexOf((byte)'/') + 1 + IndexFolder.EntriesFolder.Length)..];
        var length = rest.IndexOf((byte)IndexValues.Terminator) + 1;
        return (Encoding.UTF8.GetString(rest[..length]), (byte[])[.. States.Span, .. rest[length..]]);
    }
}
