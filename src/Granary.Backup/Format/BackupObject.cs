using System.Globalization;
using System.Text.RegularExpressions;
using Granary.Storage.Replicas.Records;

namespace Granary.Backup.Format;

/// <summary>A base snapshot or a change file. Its name holds this whole description, so a listing is enough to plan a restore.</summary>
public sealed partial record BackupObject
{
    private const string TimeFormat = "yyyyMMdd'T'HHmmss.fff'Z'";

    public required ulong ClusterId { get; init; }

    public required bool IsBase { get; init; }

    /// <summary>The leader that wrote the records of a change file, or the last record that a base includes.</summary>
    public required ulong LeaderId { get; init; }

    /// <summary>The end of the latest earlier term that has objects in the backup; the default value if there is none.</summary>
    public required LogPosition Parent { get; init; }

    /// <summary>The log index before a change file's first record. For a base it equals <see cref="Index"/>.</summary>
    public required long IndexBefore { get; init; }

    /// <summary>The log index of the last record.</summary>
    public required long Index { get; init; }

    /// <summary>The revision at <see cref="IndexBefore"/>.</summary>
    public required long RevisionBefore { get; init; }

    public required long Revision { get; init; }

    /// <summary>When the last record was applied, or the base was taken.</summary>
    public required DateTimeOffset Time { get; init; }

    /// <summary>Whether the changes before this base were never uploaded: it is the first, or it records a gap.</summary>
    public bool IsStart { get; init; }

    /// <summary>Whether this base is framed and encrypted. Otherwise it is a plain snapshot file.</summary>
    public bool IsEncryptedBase { get; init; }

    /// <summary>The stored size, from a listing.</summary>
    public long Bytes { get; init; }

    public string Name => IsBase
        ? Invariant($"{FolderOf(ClusterId)}bases/{Index:D20}_r{Revision}_{TimeAndTerm}{(IsStart ? "_start" : "")}.db{(IsEncryptedBase ? ".encrypted" : "")}")
        : Invariant($"{ChangesUpTo(ClusterId, Index)}_{IndexBefore + 1}_r{RevisionBefore}-{Revision}_{TimeAndTerm}.changes");

    private string TimeAndTerm => Invariant($"{Time.UtcDateTime.ToString(TimeFormat, CultureInfo.InvariantCulture)}_{LeaderId:x16}_{Parent.LeaderId:x16}-{Parent.Index}");

    public static string FolderOf(ulong clusterId) => $"{clusterId:x16}/";

    public static string ChangesOf(ulong clusterId) => $"{FolderOf(clusterId)}changes/";

    /// <summary>The start of the name of a change file that ends at a log index.</summary>
    public static string ChangesUpTo(ulong clusterId, long index) => Invariant($"{ChangesOf(clusterId)}{index:D20}");

    /// <summary>Returns null if the name is not that of such an object.</summary>
    public static BackupObject? Parse(string name, long bytes = 0)
    {
        if (Pattern().Match(name) is not { Success: true, Groups: var parts }
            || !DateTimeOffset.TryParseExact(parts["time"].Value, TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time))
        {
            return null;
        }

        var isBase = !parts["first"].Success;
        var parsed = new BackupObject
        {
            ClusterId = Id("cluster"),
            IsBase = isBase,
            LeaderId = Id("leader"),
            Parent = new LogPosition(Id("parent"), Number("end")),
            IndexBefore = isBase ? Number("index") : Number("first") - 1,
            Index = Number("index"),
            RevisionBefore = Number(isBase ? "revision" : "before"),
            Revision = Number("revision"),
            Time = time,
            IsStart = name.Contains("_start", StringComparison.Ordinal),
            IsEncryptedBase = name.EndsWith(".encrypted", StringComparison.Ordinal),
            Bytes = bytes,
        };
        return parsed.Name == name && (isBase || parsed.IndexBefore < parsed.Index) ? parsed : null;

        ulong Id(string group) => ulong.Parse(parts[group].ValueSpan, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
        long Number(string group) => long.TryParse(parts[group].ValueSpan, CultureInfo.InvariantCulture, out var number) ? number : 0;
    }

    private static string Invariant(FormattableString text) => FormattableString.Invariant(text);

    [GeneratedRegex(
        "^(?<cluster>[0-9a-f]{16})/[a-z]+/(?<index>[0-9]{20})(?:_(?<first>[0-9]+))?_r(?:(?<before>[0-9]+)-)?(?<revision>[0-9]+)_(?<time>[0-9T.]+Z)_(?<leader>[0-9a-f]{16})_(?<parent>[0-9a-f]{16})-(?<end>[0-9]+)",
        RegexOptions.CultureInvariant)]
    private static partial Regex Pattern();
}
