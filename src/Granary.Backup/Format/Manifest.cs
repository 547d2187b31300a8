using System.Globalization;
using System.Text;
using Granary.Backup.Targets;
using Granary.Files;

namespace Granary.Backup.Format;

/// <summary>
/// What a leader last knew to be restorable. A listing cannot show that its newest objects are lost; the manifest can. A restore works without it. It is the
/// only object that is ever replaced, and each leader writes its own.
/// </summary>
/// <param name="Bases">The retained base snapshots, oldest first. Of very many, only the oldest and the newest ones are listed.</param>
/// <param name="Newest">The object that reaches the furthest.</param>
public sealed record Manifest(IReadOnlyList<BackupObject> Bases, BackupObject Newest)
{
    private const string Title = "granary backup manifest 1";
    private const string Folder = "manifests/";
    private const int MaxRecentBases = 100;
    private const int MaxBytes = 64 << 10;

    public static string FolderOf(ulong clusterId) => $"{BackupObject.FolderOf(clusterId)}{Folder}";

    public static string NameOf(ulong clusterId, ulong leaderId) => $"{FolderOf(clusterId)}{leaderId:x16}";

    /// <summary>Returns the IDs in a manifest's name; null for any other name.</summary>
    public static (ulong ClusterId, ulong LeaderId)? ParseName(string name) =>
        name.Split('/') is [var cluster, _, var leader] && Id(cluster) is { } clusterId && Id(leader) is { } leaderId && NameOf(clusterId, leaderId) == name ? (clusterId, leaderId) : null;

    /// <summary>Returns null if there is no such manifest.</summary>
    /// <exception cref="InvalidDataException">It is damaged.</exception>
    public static Manifest? Read(IBackupTarget target, string name, CancellationToken cancellationToken)
    {
        var bytes = new byte[MaxBytes];
        try
        {
            using var source = target.Read(name, cancellationToken);
            bytes = bytes[..source.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false)];
        }
        catch (FileNotFoundException)
        {
            return null;
        }

        var objects = Encoding.ASCII.GetString(bytes).Split('\n').Select(static line => BackupObject.Parse(line)).OfType<BackupObject>().ToArray();
        return objects is [_, .., var newest] && new Manifest(objects[..^1], newest) is var manifest && manifest.Encode().AsSpan().SequenceEqual(bytes)
            ? manifest
            : throw new InvalidDataException("it does not match its checksum");
    }

    public void Write(IBackupTarget target, ulong leaderId, CancellationToken cancellationToken) =>
        target.Write(NameOf(Newest.ClusterId, leaderId), expectedBytes: 0, write => write(Encode()), cancellationToken);

    private static ulong? Id(string text) => ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) ? id : null;

    private byte[] Encode()
    {
        var listed = Bases.Take(1).Concat(Bases.Skip(1).TakeLast(MaxRecentBases)).Append(Newest);
        var body = Encoding.ASCII.GetBytes($"{Title}\n{string.Concat(listed.Select(static one => one.Name + '\n'))}");
        return [.. body, .. Encoding.ASCII.GetBytes($"crc32c {Crc32C.Compute(body):x8}\n")];
    }
}
