using Granary.Platform;
using Granary.Replication.Raft.Log;

namespace Granary.Raft.Tests.Simulation;

internal static class TemporaryEntries
{
    /// <summary>Returns retained entries with blocks of about three small entries.</summary>
    public static RetainedEntries Create(Func<FileStream>? createFile = null) => new(createFile ?? CreateFile, blockBytes: 400);

    public static FileStream CreateFile() => PrivateFiles.CreateTemporary(Path.Combine(Path.GetTempPath(), $"granary-{Guid.NewGuid():N}"));
}
