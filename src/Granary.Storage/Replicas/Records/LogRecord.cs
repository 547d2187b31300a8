using System.Buffers;
using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Deletions;

namespace Granary.Storage.Replicas.Records;

/// <summary>A record of the commit log, which every replica applies at the same log index.</summary>
public abstract record LogRecord
{
    private protected enum Kind : byte
    {
        Term = 1,
        Commits = 2,
        Compaction = 3,
        Alarm = 4,
        PeerUrls = 5,
        Auth = 6,
        Ranges = 7,
        Limit = 8,
        Origins = 9,
        LeaseCheckpoint = 10,
        RevisionBump = 11,
    }

    /// <summary>The first cluster version whose members can all apply this record. The leader rejects it in an earlier one.</summary>
    public virtual int MinClusterVersion => 1;

    /// <exception cref="InvalidDataException">The bytes are not a valid record.</exception>
    public static LogRecord Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new ByteReader(bytes);
        var record = DecodeAny(ref reader);
        return reader.IsAtEnd ? record : throw new InvalidDataException("a log record has trailing bytes");
    }

    public abstract void Encode(ByteWriter target);

    private protected static LogRecord DecodeAny(ref ByteReader reader)
    {
        var kind = (Kind)reader.Byte();
        return kind switch
        {
            Kind.Term => TermRecord.Decode(ref reader),
            Kind.Commits => CommitsRecord.Decode(ref reader, BulkDeletionCodec.Read),
            Kind.Compaction => new CompactionRecord(reader.Varint()),
            Kind.Alarm => AlarmRecord.Decode(ref reader),
            Kind.PeerUrls => PeerUrlsRecord.Decode(ref reader),
            Kind.Auth => AuthRecord.Decode(ref reader),
            Kind.Ranges => RangeChangeRecord.Decode(ref reader),
            Kind.Limit => new LimitRecord(Protos.Admin.Limit.Parser.ParseFrom(reader.LengthAndBytes())),
            Kind.Origins => OriginsRecord.Decode(ref reader),
            Kind.LeaseCheckpoint => LeaseCheckpointRecord.Decode(ref reader),
            Kind.RevisionBump => new RevisionBumpRecord(reader.Varint()),
            _ => throw new InvalidDataException($"a log record has the unknown kind {(byte)kind}"),
        };
    }

    // Each element takes a byte at least, so a count beyond the rest is damage and not a reason to allocate.
    private protected static int Count(ref ByteReader reader)
    {
        var count = reader.Varint();
        return count >= 0 && count <= reader.Rest.Length ? (int)count : throw new InvalidDataException("a count in a log record exceeds the record's size");
    }
}

/// <summary>Starts a leader's term, with a unique leader ID. The first such record also founds the cluster: it sets the IDs and the range map.</summary>
public sealed record TermRecord(long Term, ulong LeaderId, ulong ClusterId, ulong MemberId, RangeMap Ranges) : LogRecord
{
    public override void Encode(ByteWriter target)
    {
        target.Byte((byte)Kind.Term);
        target.Varint(Term);
        target.Varint((long)LeaderId);
        target.Varint((long)ClusterId);
        target.Varint((long)MemberId);
        RangeMapCodec.Write(target, Ranges);
    }

    internal static TermRecord Decode(ref ByteReader reader) =>
        new(reader.Varint(), (ulong)reader.Varint(), (ulong)reader.Varint(), (ulong)reader.Varint(), RangeMapCodec.Read(ref reader));
}

/// <summary>The commits of one batch, at consecutive revisions, and the leases that the batch grants and revokes.</summary>
public sealed record CommitsRecord(
    long FirstRevision, IReadOnlyList<IReadOnlyList<Effect>> Commits, IReadOnlyList<LeaseChange> LeaseChanges) : LogRecord
{
    private const byte Put = 0;
    private const byte Delete = 1;
    private const byte DeleteMany = 2;

    /// <summary>Whether it deletes keys that it does not name one by one.</summary>
    public bool HasBulkDeletion => Commits.Any(static commit => commit.Any(static effect => effect.Bulk is not null));

    public override void Encode(ByteWriter target)
    {
        target.Byte((byte)Kind.Commits);
        target.Varint(FirstRevision);
        target.Varint(Commits.Count);
        foreach (var commit in Commits)
        {
            target.Varint(commit.Count);
            for (var i = 0; i < commit.Count; i++)
            {
                var effect = commit[i];
                if (effect.Bulk is { } bulk)
                {
                    target.Byte(DeleteMany);
                    BulkDeletionCodec.Write(target, bulk);
                    continue;
                }

                var keyValue = effect.KeyValue;
                target.Byte(effect.IsDelete ? Delete : Put);
                target.LengthAndBytes(keyValue.Key.Span);
                target.Varint(effect.PreviousModRevision);
                if (!effect.IsDelete)
                {
                    target.Varint(keyValue.CreateRevision);
                    target.Varint(keyValue.Version);
                    target.Varint(keyValue.Lease);
                    target.LengthAndBytes(keyValue.Value.Span);
                }
            }
        }

        target.Varint(LeaseChanges.Count);
        foreach (var change in LeaseChanges)
        {
            target.Varint(change.Id);
            target.Varint(change.TtlSeconds);
        }
    }

    internal static CommitsRecord Decode(ref ByteReader reader, BulkDeletionCodec.Reader readBulkDeletion)
    {
        var first = reader.Varint();
        var commits = new IReadOnlyList<Effect>[Count(ref reader)];
        for (var i = 0; i < commits.Length; i++)
        {
            var effects = new Effect[Count(ref reader)];
            for (var j = 0; j < effects.Length; j++)
            {
                effects[j] = DecodeEffect(ref reader, first + i, readBulkDeletion);
            }

            commits[i] = effects;
        }

        var changes = new LeaseChange[Count(ref reader)];
        for (var i = 0; i < changes.Length; i++)
        {
            changes[i] = new LeaseChange(reader.Varint(), reader.Varint());
        }

        return new CommitsRecord(first, commits, changes);
    }

    private static Effect DecodeEffect(ref ByteReader reader, long revision, BulkDeletionCodec.Reader readBulkDeletion)
    {
        var kind = reader.Byte();
        if (kind == DeleteMany)
        {
            return new Effect(true, new KeyValue { ModRevision = revision }, 0, null, readBulkDeletion(ref reader));
        }

        if (kind > DeleteMany)
        {
            throw new InvalidDataException($"a log record has a change of the unknown kind {kind}");
        }

        var isDelete = kind == Delete;
        var keyValue = new KeyValue { Key = ByteString.CopyFrom(reader.LengthAndBytes()), ModRevision = revision };
        var previous = reader.Varint();
        if (!isDelete)
        {
            keyValue.CreateRevision = reader.Varint();
            keyValue.Version = reader.Varint();
            keyValue.Lease = reader.Varint();
            keyValue.Value = ByteString.CopyFrom(reader.LengthAndBytes());
        }

        return new Effect(isDelete, keyValue, previous, null);
    }
}

/// <summary>A compaction: revisions below <paramref name="Revision"/> can no longer be read.</summary>
public sealed record CompactionRecord(long Revision) : LogRecord
{
    public override void Encode(ByteWriter target)
    {
        target.Byte((byte)Kind.Compaction);
        target.Varint(Revision);
    }
}

/// <summary>Raises or disarms an alarm of a member.</summary>
public sealed record AlarmRecord(ulong MemberId, AlarmType Type, bool IsUp) : LogRecord
{
    public override void Encode(ByteWriter target)
    {
        target.Byte((byte)Kind.Alarm);
        target.Varint((long)MemberId);
        target.Varint((int)Type);
        target.Byte(IsUp ? (byte)1 : (byte)0);
    }

    internal static AlarmRecord Decode(ref ByteReader reader) => new((ulong)reader.Varint(), (AlarmType)reader.Varint(), reader.Byte() != 0);

    /// <summary>Returns the alarms that are active after this record.</summary>
    public IReadOnlyList<AlarmMember> ApplyTo(IReadOnlyList<AlarmMember> alarms) =>
        alarms.Contains(Alarm) == IsUp ? alarms
        : IsUp ? [.. alarms, Alarm]
        : [.. alarms.Where(alarm => !alarm.Equals(Alarm))];

    private AlarmMember Alarm => new() { MemberID = MemberId, Alarm = Type };
}

/// <summary>Sets this member's peer URLs.</summary>
public sealed record PeerUrlsRecord(IReadOnlyList<string> Urls) : LogRecord
{
    public override void Encode(ByteWriter target)
    {
        target.Byte((byte)Kind.PeerUrls);
        target.LengthAndBytes(new MemberUpdateRequest { PeerURLs = { Urls } }.ToByteArray());
    }

    internal static PeerUrlsRecord Decode(ref ByteReader reader) => new([.. MemberUpdateRequest.Parser.ParseFrom(reader.LengthAndBytes()).PeerURLs]);
}
