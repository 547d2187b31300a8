using Google.Protobuf;
using Granary.Mvcc.Limits;
using Granary.Protos.Admin;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Records;

/// <summary>The encoding of all limits in a store and in a snapshot file: one <see cref="LimitListResponse"/> without usage.</summary>
internal static class StoredLimits
{
    private static ReadOnlySpan<byte> Key => "limits"u8;

    public static byte[] Encode(LimitSet limits) => new LimitListResponse { Limits = { limits.All.Select(static limit => new LimitStatus { Limit = limit }) } }.ToByteArray();

    /// <exception cref="InvalidDataException">The bytes are not a valid set of limits.</exception>
    public static LimitSet Decode(ReadOnlySpan<byte> stored)
    {
        try
        {
            var limits = LimitListResponse.Parser.ParseFrom(stored).Limits.Select(static status => status.Limit ?? new Limit()).ToList();
            return limits.Select(LimitRules.Check).FirstOrDefault(static error => error is not null) is { } invalid ? throw new InvalidDataException(invalid.Text)
                : limits.DistinctBy(static limit => (limit.SubjectCase, limit.Prefix, limit.User)).Count() < limits.Count ? throw new InvalidDataException("a limit is stored twice")
                : new LimitSet(limits);
        }
        catch (InvalidProtocolBufferException exception)
        {
            throw new InvalidDataException(exception.Message, exception);
        }
    }

    public static LimitSet Load(IStoreSnapshot snapshot) => snapshot.Read(Family.Meta, Key, 0, static (value, _) => Decode(value)) ?? LimitSet.Empty;

    public static void Put(IStoreBatch batch, LimitSet limits) => batch.Put(Family.Meta, Key, Encode(limits));
}
