using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Records;

/// <summary>Advances the revision to at least <paramref name="Revision"/> without a change, and compacts all history.</summary>
/// <remarks>A recovered store thus skips the revisions of its lost writes, and its watchers list their keys again.</remarks>
public sealed record RevisionBumpRecord(long Revision) : LogRecord
{
    /// <summary>The highest revision after any bump. It leaves enough revisions for all future writes.</summary>
    public const long MaxRevision = long.MaxValue / 2;

    public override int MinClusterVersion => 5;

    public override void Encode(ByteWriter target)
    {
        target.Byte((byte)Kind.RevisionBump);
        target.Varint(Revision);
    }
}
