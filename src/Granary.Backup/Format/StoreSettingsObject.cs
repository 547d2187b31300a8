using Google.Protobuf;
using Granary.Backup.Targets;
using Granary.Protos.Admin;

namespace Granary.Backup.Format;

/// <summary>A named store's settings in its backup, from which it can be created again when the catalog is lost.</summary>
/// <remarks>The object is a protobuf message. Like a manifest, it is not encrypted.</remarks>
public static class StoreSettingsObject
{
    public static void Write(IBackupTarget target, ulong storeId, StoreSettings settings, CancellationToken cancellationToken)
    {
        var bytes = settings.ToByteArray();
        target.Write(NameOf(storeId), bytes.Length, write => write(bytes), cancellationToken);
    }

    /// <summary>Returns null if the backup has no settings, as that of a default store.</summary>
    /// <exception cref="IOException">The object cannot be read, or is damaged.</exception>
    public static StoreSettings? Read(IBackupTarget target, ulong storeId, CancellationToken cancellationToken)
    {
        try
        {
            using var stream = target.Read(NameOf(storeId), cancellationToken);
            return StoreSettings.Parser.ParseFrom(stream);
        }
        catch (FileNotFoundException)
        {
            return null;
        }
    }

    private static string NameOf(ulong storeId) => $"{storeId:x16}/settings";
}
