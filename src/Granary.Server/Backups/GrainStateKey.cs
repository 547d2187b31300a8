using System.Text;
using System.Text.RegularExpressions;
using System.Text.Unicode;
using Google.Protobuf;
using Granary.Mvcc.Keys;

namespace Granary.Server.Backups;

/// <summary>The key of a state that Granary.Orleans has stored, and the further keys that belong to it.</summary>
/// <remarks>A large state has an empty value. A second key, its reference, has the ID of its chunks and their total size.</remarks>
/// <param name="Storage">The prefix of all of its service's states.</param>
/// <param name="Provider">The escaped name of its storage provider.</param>
/// <param name="Name">Its escaped name.</param>
/// <param name="GrainId">Its grain.</param>
internal sealed partial record GrainStateKey(string Storage, string Provider, string Name, string GrainId)
{
    private const string StoragePattern = "^(?<storage>orleans/[^/]+/storage/)";
    private const string GrainPattern = "(?<provider>[^/]+)/(?<name>[^/!]+)/(?<grain>[^/]+/.*)/";

    /// <summary>The escaped ID of its service.</summary>
    public string Service => Storage.Split('/')[1];

    public string GrainType => GrainId[..GrainId.IndexOf('/', StringComparison.Ordinal)];

    public string GrainKey => GrainId[(GrainType.Length + 1)..];

    public ByteString Reference => ByteString.CopyFromUtf8($"{Storage}{Provider}/{Name}/{GrainId}/pieces");

    public ByteString Notice => ByteString.CopyFromUtf8(Storage + RecoveryNotice.Name);

    /// <summary>Returns null for any other key.</summary>
    public static GrainStateKey? Parse(ByteString key) => Find(State(), key) is { Success: true, Groups: var parts }
        ? new GrainStateKey(parts["storage"].Value, parts["provider"].Value, parts["name"].Value, parts["grain"].Value)
        : null;

    /// <summary>Whether the recovery of a range leaves a key to that of its state, or must not touch it at all.</summary>
    public static bool IsDependent(ByteString key, KeyRange range)
    {
        if (Find(Dependent(), key) is not { Success: true, Groups: var parts })
        {
            return false;
        }

        // A range of only chunks or only a reference is recovered as it is.
        var owner = parts["grain"].Success ? $"{parts["folder"]}state" : parts["provided"].Value;
        return owner.Length == 0 || range.Contains(Encoding.UTF8.GetBytes(owner));
    }

    /// <summary>The chunks to which a reference's value refers.</summary>
    public KeyRange ChunksOf(ByteString reference) =>
        KeyRange.OfPrefix(ByteString.CopyFromUtf8($"{Storage}{Provider}/pieces/{reference.ToStringUtf8().Split(' ')[0]}/"));

    private static Match Find(Regex pattern, ByteString key) =>
        key.Span.StartsWith(OrleansKeys.Root.Span) && Utf8.IsValid(key.Span) ? pattern.Match(key.ToStringUtf8()) : Match.Empty;

    [GeneratedRegex($@"{StoragePattern}{GrainPattern}state\z", RegexOptions.Singleline)]
    private static partial Regex State();

    // A reference, a chunk, the marker of a write of chunks, or the notice.
    [GeneratedRegex(
        $@"((?<folder>{StoragePattern}{GrainPattern})pieces"
            + $@"|(?<provided>{StoragePattern}[^/]+/)(pieces/[0-9a-f]{{32}}/[0-9]+|!unfinished/[0-9a-f]{{32}})"
            + $@"|{StoragePattern}{RecoveryNotice.Name})\z",
        RegexOptions.Singleline)]
    private static partial Regex Dependent();
}
