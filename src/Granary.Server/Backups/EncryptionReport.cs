using System.Text.Json.Nodes;
using Granary.Backup.Format;
using Granary.Backup.Histories;

namespace Granary.Server.Backups;

/// <summary>Describes which key protects which part of a history.</summary>
/// <param name="spansOf">Finds the parts of a history.</param>
/// <param name="keys">The keys on the command line.</param>
internal sealed class EncryptionReport(Func<History, IReadOnlyList<KeySpan>> spansOf, IEnumerable<(BackupKey Key, string File)> keys)
{
    public IEnumerable<string> Lines(History history) => spansOf(history).Select(span =>
        $"{Title(span)}: revisions {FirstRevision(span)} to {LastRevision(span)}, "
        + $"base snapshots: {Bases(span)}, change files: {span.Objects.Count - Bases(span)}.");

    public JsonArray ToJson(History history) => new([.. spansOf(history).Select(span => new JsonObject
    {
        ["encrypted"] = span.KeyId is null ? null : span.KeyId != BackupKey.NoKeyId,
        ["keyId"] = span.KeyId is null or BackupKey.NoKeyId ? null : $"{span.KeyId:x16}",
        ["keyFile"] = FileOf(span),
        ["firstRevision"] = FirstRevision(span),
        ["lastRevision"] = LastRevision(span),
        ["bases"] = Bases(span),
        ["changeFiles"] = span.Objects.Count - Bases(span),
    })]);

    private static int Bases(KeySpan span) => span.Objects.Count(static one => one.IsBase);

    private static long FirstRevision(KeySpan span) => span.Objects.Min(static one => Math.Min(one.RevisionBefore + 1, one.Revision));

    private static long LastRevision(KeySpan span) => span.Objects.Max(static one => one.Revision);

    private string? FileOf(KeySpan span) => keys.FirstOrDefault(given => given.Key.Id == span.KeyId).File;

    private string Title(KeySpan span) => span.KeyId switch
    {
        null => "Unreadable, so the key is unknown",
        BackupKey.NoKeyId => "Not encrypted",
        var id => $"Encrypted with the key {id:x16}{(FileOf(span) is { } file ? $" ({file})" : "")}",
    };
}
