namespace Granary.Replication.Engines;

/// <summary>Log files that only save a lagging member a snapshot, so that every other use of the disk takes precedence.</summary>
public interface IRetainedLog
{
    long SizeBytes { get; }

    /// <summary>Deletes the files before it returns. Any thread may call it.</summary>
    void Release();
}
