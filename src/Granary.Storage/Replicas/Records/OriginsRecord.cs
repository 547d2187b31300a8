using Granary.Mvcc.Evaluation;
using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Records;

/// <summary>Another record, with the origins of its writes. Only a cluster's log has it: neither the store nor a backup does.</summary>
/// <remarks>A member gives a write an origin only from cluster version 3 on, so the leader need not check the version.</remarks>
public sealed record OriginsRecord(IReadOnlyList<LoggedOrigin> Origins, LogRecord Content) : LogRecord
{
    public override void Encode(ByteWriter target)
    {
        target.Byte((byte)Kind.Origins);
        target.Varint(Origins.Count);
        for (var i = 0; i < Origins.Count; i++)
        {
            // 0 repeats the previous process.
            var origin = Origins[i];
            target.Varint(i > 0 && Origins[i - 1].Process == origin.Process ? 0 : (long)origin.Process);
            target.Varint(origin.Sequence);
            target.Varint(origin.Commits);
        }

        Content.Encode(target);
    }

    internal static OriginsRecord Decode(ref ByteReader reader)
    {
        var origins = new LoggedOrigin[Count(ref reader)];
        var process = 0UL;
        for (var i = 0; i < origins.Length; i++)
        {
            process = reader.Varint() is not 0 and var other ? (ulong)other : process;
            origins[i] = new LoggedOrigin(process, reader.Varint(), (int)reader.Varint());
        }

        return reader.Rest is [(byte)Kind.Origins or (byte)Kind.Term, ..]
            ? throw new InvalidDataException("a log record has origins but no write")
            : new OriginsRecord(origins, DecodeAny(ref reader));
    }
}
