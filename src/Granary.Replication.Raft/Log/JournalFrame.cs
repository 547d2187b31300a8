using Granary.Storage.Binary;

namespace Granary.Replication.Raft.Log;

/// <summary>One change to a member's Raft state, as a record of its journal: a type byte, varints, and then a payload to the end of the record.</summary>
internal abstract record JournalFrame
{
    /// <summary>The size limit of everything before the payload of an entry.</summary>
    public const int MaxEntryHeadBytes = 22;

    private const byte VoteType = 1;
    private const byte EntryType = 2;
    private const byte BaseType = 3;
    private const byte CommitType = 4;

    /// <exception cref="InvalidDataException">The record is not a frame.</exception>
    public static JournalFrame Decode(ReadOnlySpan<byte> record)
    {
        var reader = new ByteReader(record);
        return reader.Byte() switch
        {
            VoteType => ReadVote(ref reader),
            EntryType => ReadEntry(ref reader),
            BaseType => ReadBase(ref reader),
            CommitType => new Commit(new RaftIndex(reader.Varint())),
            var type => throw new InvalidDataException($"the Raft journal has a record of the unknown type {type}"),
        };
    }

    /// <summary>Writes everything but the payload, and returns the payload.</summary>
    public abstract ReadOnlyMemory<byte> Encode(ByteWriter head);

    private static Vote ReadVote(ref ByteReader reader) => new(new TermNumber(reader.Varint()), (ulong)reader.Varint());

    private static Entry ReadEntry(ref ByteReader reader)
    {
        var index = new RaftIndex(reader.Varint());
        var term = new TermNumber(reader.Varint());
        var kind = KindOf(reader.Byte());
        return new Entry(index, new RaftEntry(term, kind, reader.Rest.ToArray()));
    }

    private static Base ReadBase(ref ByteReader reader)
    {
        var vote = ReadVote(ref reader);
        var lastIndex = new RaftIndex(reader.Varint());
        var index = new RaftIndex(reader.Varint());
        var term = new TermNumber(reader.Varint());
        var voters = VoterSet.Decode(reader.LengthAndBytes());
        return new Base(vote, lastIndex, new SnapshotMetadata(index, term, voters) { Summary = reader.Rest.ToArray() });
    }

    private static EntryKind KindOf(byte value) =>
        Enum.IsDefined((EntryKind)value) ? (EntryKind)value : throw new InvalidDataException($"the Raft journal has an entry of the unknown kind {value}");

    /// <summary>The current term, and the member that this one voted for in it; 0 for none.</summary>
    public sealed record Vote(TermNumber Term, ulong Candidate) : JournalFrame
    {
        public override ReadOnlyMemory<byte> Encode(ByteWriter head)
        {
            head.Byte(VoteType);
            head.Varint(Term.Value);
            head.Varint((long)Candidate);
            return default;
        }
    }

    /// <summary>An entry. If the log already has that index, the entry replaces it and everything after it.</summary>
    public sealed record Entry(RaftIndex Index, RaftEntry Value) : JournalFrame
    {
        public override ReadOnlyMemory<byte> Encode(ByteWriter head)
        {
            head.Byte(EntryType);
            head.Varint(Index.Value);
            head.Varint(Value.Term.Value);
            head.Byte((byte)Value.Kind);
            return Value.Payload;
        }
    }

    /// <summary>A committed index. It is stored only after a voter change, so that the change is still in force after a restart.</summary>
    public sealed record Commit(RaftIndex Index) : JournalFrame
    {
        public override ReadOnlyMemory<byte> Encode(ByteWriter head)
        {
            head.Byte(CommitType);
            head.Varint(Index.Value);
            return default;
        }
    }

    /// <summary>A new base. The log keeps only the entries after it, through <paramref name="LastIndex"/>. It repeats the vote, so that older frames can be recycled.</summary>
    public sealed record Base(Vote CurrentVote, RaftIndex LastIndex, SnapshotMetadata Value) : JournalFrame
    {
        public override ReadOnlyMemory<byte> Encode(ByteWriter head)
        {
            head.Byte(BaseType);
            head.Varint(CurrentVote.Term.Value);
            head.Varint((long)CurrentVote.Candidate);
            head.Varint(LastIndex.Value);
            head.Varint(Value.Index.Value);
            head.Varint(Value.Term.Value);
            head.LengthAndBytes(Value.Voters.Encode());
            return Value.Summary;
        }
    }
}
