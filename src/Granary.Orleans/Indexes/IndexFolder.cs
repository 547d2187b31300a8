using System.Text;
using Granary.Client;

namespace Granary.Orleans.Indexes;

/// <summary>The keys of one definition of an index. An entry's key has the value and then the state's key, without its prefix.</summary>
/// <remarks>A silo can move to another folder at any time, so each operation takes the index's folder once.</remarks>
internal sealed class IndexFolder
{
    /// <summary>The folder of the entries, below that of the definition.</summary>
    public const string EntriesFolder = "entries/";

    private readonly int _statesPrefixLength;

    public IndexFolder(IndexKeys keys, StateIndex index, string id)
    {
        _statesPrefixLength = keys.States.Length;
        var prefix = $"{keys.AllDefinitions(index)}{id}/";
        Prefix = prefix;
        Tag = StateIndex.Hash(prefix, bytes: 6);
        AllEntries = prefix + EntriesFolder;
        Duplicates = $"{prefix}duplicates/";
        Record = keys.Records(index) + id;
        Builds = $"{prefix}builds/";
        Check = Builds + index.Build;
        Probe = $"{Builds}probe";
        Departure = $"{prefix}departures/{index.Build}";
        var allClaims = KeyRange.Prefix(keys.AllClaims(index.StateType, index.Name));
        Claims = $"{allClaims.Key}{id}/";
        EarlierClaims = KeyRange.Between(allClaims.Key, Claims);
        LaterClaims = KeyRange.Between(KeyRange.Prefix(Claims).End, allClaims.End);
        Lock = $"{keys.Prefix}!locks/{Tag}";
        Fence = When.IsMissing(Departure);
    }

    public Bytes Prefix { get; }

    /// <summary>Stands for this folder in the mark.</summary>
    public string Tag { get; }

    public Bytes AllEntries { get; }

    /// <summary>The prefix of the values that several states of a unique index have.</summary>
    public string Duplicates { get; }

    /// <summary>The key of the definition's <see cref="IndexRecord"/>.</summary>
    public Bytes Record { get; }

    /// <summary>The prefix of each build's <see cref="Check"/>.</summary>
    public string Builds { get; }

    /// <summary>The key of the record that says how far the entries agree with this build (<see cref="IndexCheck"/>).</summary>
    public Bytes Check { get; }

    /// <summary>A put of this key shows when a watch of the folder has caught up.</summary>
    public Bytes Probe { get; }

    /// <summary>This key exists once this build has found that it computes other entries.</summary>
    public Bytes Departure { get; }

    /// <summary>A condition of each write to the folder, so that none follows the departure.</summary>
    public Condition Fence { get; }

    /// <summary>The prefix of the keys that show other definitions when this one has last given out a unique value.</summary>
    public string Claims { get; }

    /// <summary>Those keys of the definitions that sort before this one.</summary>
    public KeyRange EarlierClaims { get; }

    /// <summary>Those keys of the definitions that sort after this one.</summary>
    public KeyRange LaterClaims { get; }

    public string Lock { get; }

    public Bytes ClaimKey(int number) => $"{Claims}{number:x2}";

    /// <summary>Returns the keys of a range that starts below this folder.</summary>
    public KeyRange Below(KeyRange range) =>
        KeyRange.Between((byte[])[.. Prefix.Span, .. range.Key.Span], (byte[])[.. Prefix.Span, .. range.End.Span]);

    /// <summary>Returns what the entries start with whose encoded values start with a text.</summary>
    public Bytes Entries(string value) => (byte[])[.. AllEntries.Span, .. Encoding.UTF8.GetBytes(value)];

    public Bytes Entry(string value, Bytes state) =>
        (byte[])[.. AllEntries.Span, .. Encoding.UTF8.GetBytes(value), .. state.Span[_statesPrefixLength..]];
}
