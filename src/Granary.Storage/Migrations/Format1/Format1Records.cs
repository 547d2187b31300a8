using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Records;

namespace Granary.Storage.Migrations.Format1;

/// <summary>
/// Decodes the log records of format 1. They differ from format 5 in two places: a term record has no leader ID, and the bulk deletion of a lease's keys
/// has no key range.
/// </summary>
internal static class Format1Records
{
    private const byte Term = 1;
    private const byte Commits = 2;

    private const byte DeletionOfRange = 0;
    private const byte DeletionOfLease = 1;

    public static LogRecord Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        LogRecord record;
        switch (reader.Byte())
        {
            case Term:
                record = new TermRecord(reader.Varint(), LeaderId: 0, (ulong)reader.Varint(), (ulong)reader.Varint(), RangeMapCodec.Read(ref reader));
                break;
            case Commits:
                record = CommitsRecord.Decode(ref reader, ReadBulkDeletion);
                break;
            default:
                return LogRecord.Decode(bytes);
        }

        return reader.IsAtEnd ? record : throw new InvalidDataException("a log record has trailing bytes");
    }

    public static BulkDeletion ReadBulkDeletion(ref ByteReader reader) => reader.Byte() switch
    {
        DeletionOfRange => BulkDeletion.OfRange(
            new KeyRange(ByteString.CopyFrom(reader.LengthAndBytes()), ByteString.CopyFrom(reader.LengthAndBytes())), (int)reader.Varint()),

        // The range only selects the watchers to notify, so the whole keyspace is a safe substitute.
        DeletionOfLease => new BulkDeletion(null, reader.Varint(), (int)reader.Varint(), KeyRange.All),
        var kind => throw new InvalidDataException($"a bulk deletion is of the unknown kind {kind}"),
    };
}
