using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Records;

/// <summary>Sets the time with which leases start the next term. A lease that no longer exists is skipped.</summary>
/// <param name="Term">The term in which the times were measured. The record is appended in no other.</param>
/// <param name="Leases">The remaining time of each lease; 0 clears its checkpoint.</param>
public sealed record LeaseCheckpointRecord(long Term, IReadOnlyList<(long Id, long RemainingSeconds)> Leases) : LogRecord
{
    public override int MinClusterVersion => 3;

    public override void Encode(ByteWriter target)
    {
        target.Byte((byte)Kind.LeaseCheckpoint);
        target.Varint(Term);
        target.Varint(Leases.Count);
        foreach (var (id, remainingSeconds) in Leases)
        {
            target.Varint(id);
            target.Varint(remainingSeconds);
        }
    }

    internal static LeaseCheckpointRecord Decode(ref ByteReader reader)
    {
        var term = reader.Varint();
        var leases = new (long, long)[Count(ref reader)];
        for (var i = 0; i < leases.Length; i++)
        {
            leases[i] = (reader.Varint(), reader.Varint());
        }

        return new LeaseCheckpointRecord(term, leases);
    }
}
