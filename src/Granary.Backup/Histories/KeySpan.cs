using Granary.Backup.Format;
using Granary.Backup.Targets;

namespace Granary.Backup.Histories;

/// <summary>Consecutive objects of a history that have the same encryption key.</summary>
/// <param name="KeyId">The key's ID; <see cref="BackupKey.NoKeyId"/> without encryption, and null if the headers cannot be read.</param>
/// <param name="Objects">The objects, in log order.</param>
public sealed record KeySpan(ulong? KeyId, IReadOnlyList<BackupObject> Objects)
{
    /// <summary>Groups objects whose keys are known.</summary>
    internal static List<KeySpan> Of(IEnumerable<BackupObject> objects, IReadOnlyDictionary<BackupObject, ulong?> keyIds)
    {
        List<KeySpan> spans = [];
        List<BackupObject> current = [];
        foreach (var one in objects)
        {
            var keyId = keyIds.GetValueOrDefault(one);
            if (spans.Count == 0 || spans[^1].KeyId != keyId)
            {
                current = [];
                spans.Add(new KeySpan(keyId, current));
            }

            current.Add(one);
        }

        return spans;
    }

    /// <summary>Finds the spans from the headers of every base and of a few change files.</summary>
    /// <remarks>
    /// A history can have 100,000 change files. A leader has one key, so within a term the key changes only where a successor took over
    /// the upload, which a binary search finds. It can miss an object that no server wrote.
    /// </remarks>
    internal static List<KeySpan> Sample(IBackupTarget target, IReadOnlyList<BackupObject> objects, CancellationToken cancellationToken)
    {
        var keyIds = objects.Where(static one => one.IsBase).ToDictionary(static one => one, Read);
        foreach (var term in objects.Where(static one => !one.IsBase).GroupBy(static one => one.LeaderId))
        {
            Search([.. term], Read(term.First()), Read(term.Last()));
        }

        return Of(objects, keyIds);

        ulong? Read(BackupObject one) => ReadKeyId(target, one, cancellationToken);

        void Search(ReadOnlySpan<BackupObject> files, ulong? first, ulong? last)
        {
            if (first != last && files.Length > 2)
            {
                var half = files.Length / 2;
                var middle = Read(files[half]);
                Search(files[..(half + 1)], first, middle);
                Search(files[half..], middle, last);
                return;
            }

            foreach (var file in files)
            {
                keyIds[file] = first;
            }

            keyIds[files[^1]] = last;
        }
    }

    private static ulong? ReadKeyId(IBackupTarget target, BackupObject one, CancellationToken cancellationToken)
    {
        if (one is { IsBase: true, IsEncryptedBase: false })
        {
            return BackupKey.NoKeyId;
        }

        try
        {
            using var source = target.Read(one.Name, cancellationToken);
            return FrameProtection.KeyIdOf(FrameReader.ReadHeader(source), one.Name);
        }
        catch (Exception exception)
            when (exception is IOException or UnauthorizedAccessException or InvalidDataException or BackupException)
        {
            return null;
        }
    }
}
