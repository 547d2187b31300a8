using Granary.Files;

namespace Granary.Log.Segments;

/// <summary>Reads a log that is not open, for format checks and migrations.</summary>
internal static class ClosedLog
{
    /// <summary>Reads the header of every segment. Damage is reported when the log is opened.</summary>
    /// <exception cref="UnsupportedFormatException">A newer release wrote one of them.</exception>
    public static void RejectNewerFormat(string directory)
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
    /// Replays the records after <paramref name="after"/> as opening the log does, but appends nothing and creates no file. The records are made durable
    /// first: a store that contains them must not be ahead of the log after a power loss.
    /// </summary>
    /// <exception cref="LogDamagedException">The log is damaged, or is inconsistent with <paramref name="after"/>.</exception>
    public static void ReplayTail(string directory, long after, ReplayRecord replay, ILogFiles files)
    {
        var found = Directory.Exists(directory) ? LogVerification.Verify(directory, files) : null;
        LogRecovery.RequireFit(directory, found, after);
        if (found is not null)
        {
            LogRecovery.MakeLastGroupDurable(directory, found, files);
            LogVerification.Replay(found, files, after, replay);
        }
    }
}
