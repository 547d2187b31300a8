using Granary.Backup.Format;
using Granary.Backup.Targets;

namespace Granary.Backup.Uploading;

/// <summary>Uploads a base or a change file.</summary>
internal static class ObjectUpload
{
    /// <summary>Uploads the content that <paramref name="produce"/> passes to its argument, framed unless <paramref name="frames"/> is null.</summary>
    /// <returns>The object with its stored size.</returns>
    public static BackupObject Run(
        IBackupTarget target,
        BackupMonitor monitor,
        BackupObject one,
        long contentBytes,
        FrameWriter? frames,
        Action<Action<ReadOnlyMemory<byte>>> produce,
        CancellationToken cancellationToken)
    {
        var (name, bytes) = (one.Name, 0L);
        target.Write(name, contentBytes, Produce, cancellationToken);
        monitor.UploadedBytes.Add(bytes);
        return one with { Bytes = bytes };

        void Produce(Action<ReadOnlyMemory<byte>> write)
        {
            if (frames is null)
            {
                produce(Counted);
            }
            else
            {
                frames.Write(name, produce, Counted);
            }

            void Counted(ReadOnlyMemory<byte> chunk)
            {
                write(chunk);
                bytes += chunk.Length;
            }
        }
    }
}
