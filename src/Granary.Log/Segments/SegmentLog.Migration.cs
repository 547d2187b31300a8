using Granary.Files;

namespace Granary.Log.Segments;

// Access to a log that is not open, for format checks and migrations.
public sealed partial class SegmentLog
{
    /// <summary>Reads the header of every segment. Damage is left for <see cref="Open"/> to report.</summary>
    /// <exception cref="UnsupportedFormatException">A newer release wrote one of them.</exception>
    internal static void RefuseNewerFormat(string directory)
    {
        var block = new byte[SegmentHeader.Bytes];
        foreach (var path in Directory.Exists(directory) ? Directory.GetFiles(directory, "*" + SegmentFile.Extension) : [])
        {
            using var file = File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete);
            if (RandomAccess.Read(file, block, 0) == block.Length && SegmentHeader.VersionOf(block) is > SegmentHeader.Version and var version)
            {
                throw UnsupportedFormatException.Newer(path, $"log segment format {version} (this release reads up to {SegmentHeader.Version})");
            }
        }
    }

    /// <summary>
    /// Replays the records after <paramref name="after"/> as <see cref="Open"/> does, but appends nothing and creates no file. The records are made durable
    /// first: a store that contains them must not be ahead of the log after a power loss.
    /// </summary>
    /// <exception cref="LogDamagedException">The log is damaged, or is inconsistent with <paramref name="after"/>.</exception>
    internal static void ReplayTail(string directory, long after, ReplayRecord replay, ILogFiles files)
    {
        var found = Directory.Exists(directory) ? LogVerification.Verify(directory, files) : null;
        RequireFit(directory, found, after);
        if (found is not null)
        {
            MakeLastGroupDurable(directory, found, files);
            LogVerification.Replay(found, files, after, replay);
        }
    }
}
