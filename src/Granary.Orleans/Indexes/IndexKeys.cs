using System.Collections.Concurrent;
using System.Text;
using Granary.Client;
using Granary.Orleans.Storage;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Indexes;

/// <summary>The keys of a service's indexes. An entry's key has the value and then the state's key, without its prefix.</summary>
internal sealed class IndexKeys(IOptions<ClusterOptions> cluster)
{
    /// <summary>The folder of a definition's entries, below its own.</summary>
    public const string EntriesFolder = "entries/";

    private readonly ConcurrentDictionary<StateIndex, string> _prefixes = new();
    private readonly ConcurrentDictionary<StateIndex, (string Id, Bytes Prefix)> _entries = new();

    public string Prefix { get; } = $"orleans/{Uri.EscapeDataString(cluster.Value.ServiceId)}/indexes/";

    /// <summary>The prefix of all of the service's states.</summary>
    public Bytes States { get; } = GranaryGrainStorage.PrefixOf(cluster.Value.ServiceId);

    /// <summary>A txn that maintains indexes puts this key, with their tags. A watch of the states therefore gets it.</summary>
    public Bytes Mark { get; } = GranaryGrainStorage.PrefixOf(cluster.Value.ServiceId) + "!indexed";

    /// <summary>A recovery from a backup writes this key with the states. A mark that it restores with them means nothing.</summary>
    public Bytes Recoveries { get; } = GranaryGrainStorage.PrefixOf(cluster.Value.ServiceId) + RecoveryNotice.Name;

    /// <summary>Stands for a definition in the mark.</summary>
    public string TagOf(StateIndex index) => StateIndex.Hash(Folder(index), bytes: 6);

    /// <summary>Returns the prefix of all definitions of an index.</summary>
    public string AllDefinitions(Type stateType, string name) =>
        $"{Prefix}{Uri.EscapeDataString($"{stateType}")}/{Uri.EscapeDataString(name)}/";

    public string AllDefinitions(StateIndex index) =>
        _prefixes.GetOrAdd(index, static (index, keys) => keys.AllDefinitions(index.StateType, index.Name), this);

    public string Folder(StateIndex index, string? id = null) => $"{AllDefinitions(index)}{id ?? index.Id}/";

    /// <summary>Returns the prefix of each definition's <see cref="IndexRecord"/>, which its ID follows.</summary>
    public string Records(StateIndex index) => $"{AllDefinitions(index)}!records/";

    public string Record(StateIndex index) => Records(index) + index.Id;

    public string BuildLock(StateIndex index) => $"{Prefix}!locks/{TagOf(index)}";

    /// <summary>Returns the prefix of the values that several states of a unique index have.</summary>
    public string Duplicates(StateIndex index) => $"{Folder(index)}duplicates/";

    /// <summary>Returns what the entries start with whose encoded values start with a text.</summary>
    public Bytes Entries(StateIndex index, string value) => Entry(index, value, States);

    public Bytes Entry(StateIndex index, string value, Bytes state) =>
        (byte[])[.. AllEntries(index).Span, .. Encoding.UTF8.GetBytes(value), .. state.Span[States.Length..]];

    public (string Value, Bytes State) Parse(StateIndex index, Bytes entry)
    {
        var rest = entry.Span[AllEntries(index).Length..];
        var length = rest.IndexOf((byte)IndexValues.Terminator) + 1;
        return (Encoding.UTF8.GetString(rest[..length]), (byte[])[.. States.Span, .. rest[length..]]);
    }

    // The start may try several IDs for an index.
    private Bytes AllEntries(StateIndex index) => _entries.TryGetValue(index, out var known) && known.Id == index.Id
        ? known.Prefix
        : (_entries[index] = (index.Id, Folder(index) + EntriesFolder)).Prefix;
}
