using Google.Protobuf;
using Granary.Protos.Admin;
using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Records;

/// <summary>Sets the limit of a prefix or a user, or removes it if <paramref name="Limit"/> has no maximum.</summary>
public sealed record LimitRecord(Limit Limit) : LogRecord
{
    public override int MinClusterVersion => 2;

    public override void Encode(ByteWriter target)
    {
        target.Byte((byte)Kind.Limit);
        target.LengthAndBytes(Limit.ToByteArray());
    }
}
