using System.Text;
using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Records;

/// <summary>A change to users, to roles, or to whether authentication is enabled.</summary>
public sealed record AuthRecord(AuthChange Change) : LogRecord
{
    private const byte Deleted = 0;
    private const byte Present = 1;

    public override void Encode(ByteWriter target)
    {
        target.Byte((byte)Kind.Auth);
        target.Byte(Change.IsEnabled ? (byte)1 : (byte)0);
        target.Varint((long)Change.Revision);
        target.Varint(Change.Entries.Count);
        foreach (var entry in Change.Entries)
        {
            target.Byte((byte)entry.Kind);
            target.LengthAndBytes(Encoding.UTF8.GetBytes(entry.Name));
            target.Byte(entry.Value is null ? Deleted : Present);
            if (entry.Value is not null)
            {
                target.LengthAndBytes(entry.Value.ToByteArray());
            }
        }
    }

    internal static AuthRecord Decode(ref ByteReader reader)
    {
        var isEnabled = reader.Byte() != 0;
        var revision = (ulong)reader.Varint();
        var entries = new AuthEntry[Count(ref reader)];
        for (var i = 0; i < entries.Length; i++)
        {
            entries[i] = DecodeEntry(ref reader);
        }

        return new AuthRecord(new AuthChange(isEnabled, revision, entries));
    }

    private static AuthEntry DecodeEntry(ref ByteReader reader)
    {
        var kind = (AuthEntryKind)reader.Byte();
        var name = Encoding.UTF8.GetString(reader.LengthAndBytes());
        if (reader.Byte() == Deleted)
        {
            return new AuthEntry(kind, name, null);
        }

        var message = reader.LengthAndBytes();
        try
        {
            return new AuthEntry(kind, name, kind switch
            {
                AuthEntryKind.User => User.Parser.ParseFrom(message),
                AuthEntryKind.Role => (IMessage)Role.Parser.ParseFrom(message),
                _ => throw new InvalidDataException($"a log record has neither a user nor a role but {(int)kind}"),
            });
        }
        catch (InvalidProtocolBufferException exception)
        {
            throw new InvalidDataException($"a log record has a damaged user or role: {exception.Message}", exception);
        }
    }
}
