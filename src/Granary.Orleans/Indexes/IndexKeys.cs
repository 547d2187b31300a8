using System.Text;
using Granary.Client;
using Granary.Orleans.Storage;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>The keys of a service's indexes. An entry's key has the value and then the state's key, without its prefix.</summary>
internal sealed class IndexKeys(IOptions<ClusterOptions> cluster)
{
    private readonly string _prefix = $"orleans/{Uri.EscapeDataString(cluster.Value.ServiceId)}/indexes/";

    /// <summary>The prefix of all of the service's states.</summary>
    public Bytes States { get; } = GranaryGrainStorage.PrefixOf(cluster.Value.ServiceId);

    /// <summary>A recovery from a backup writes this key with the states, and writes no entries.</summary>
    public Bytes Recoveries { get; } = GranaryGrainStorage.PrefixOf(cluster.Value.ServiceId) + RecoveryNotice.Name;

    /// <summary>Each silo with indexes lists their IDs here. A type's name is escaped, so none has the first character.</summary>
    public string Declarations => $"{_prefix}!silos/{Uri.EscapeDataString(cluster.Value.ClusterId)}/";

    public string DeclarationsOf(SiloAddress silo) => Declarations + silo.ToParsableString();

    public string BuildLock(StateIndex index) => $"{_prefix}!locks/{index.Id}";

    public KeyRange AllDefinitions(Type stateType, string name) => KeyRange.Prefix(_prefix + StateIndex.FolderOf(stateType, name));

    public KeyRange AllOf(StateIndex index) => KeyRange.Prefix(_prefix + index.Id);

    public string Record(StateIndex index) => $"{_prefix}{index.Id}record";

    /// <summary>Returns what the entries start with whose encoded values start with a text.</summary>
    public Bytes Entries(StateIndex index, string value) => $"{_prefix}{index.Id}entries/{value}";

    public Bytes Entry(StateIndex index, string value, Bytes state) =>
        (byte[])[.. Entries(index, value).Span, .. state.Span[States.Length..]];

    public (string Value, Bytes State) Parse(StateIndex index, Bytes entry)
    {
        var rest = entry.Span[Entries(index, "").Length..];
        var length = rest.IndexOf((byte)IndexValues.Terminator) + 1;
        return (Encoding.UTF8.GetString(rest[..length]), (byte[])[.. States.Span, .. rest[length..]]);
    }
}
