using Google.Protobuf;
using Granary.Protos;

namespace Granary.Server.Backups;

/// <summary>A key that differs between a backup and a running store.</summary>
/// <param name="Action">What to do.</param>
/// <param name="Key">The key.</param>
/// <param name="Past">Its version in the backup; null if it did not exist.</param>
/// <param name="ModRevision">Its mod revision in the store when it was compared; 0 if it did not exist.</param>
internal sealed record RecoveryChange(RecoveryAction Action, ByteString Key, KeyValue? Past, long ModRevision)
{
    /// <summary>Set if the key is a grain's state.</summary>
    public GrainStateKey? State { get; init; }

    /// <summary>Set if that state had or has chunks.</summary>
    public ChunkRecovery? Chunks { get; init; }
}
