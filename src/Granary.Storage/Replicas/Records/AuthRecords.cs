using System.Buffers.Binary;
using System.Text;
using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Records;

/// <summary>
/// Stores users, roles and the authentication state in their own family, which snapshots include. The first byte of a key is the record's kind, followed by
/// the name. The values of users and roles are etcd's messages.
/// </summary>
internal static class AuthRecords
{
    public const byte User = (byte)AuthEntryKind.User;
    public const byte Role = (byte)AuthEntryKind.Role;

    // One byte, 1 when authentication is on; the auth revision, and that at which it was last turned on, u64 big-endian.
    private const int StateBytes = 1 + (2 * sizeof(ulong));

    private static ReadOnlySpan<byte> StateKey => "s"u8;

    public static void Put(IStoreBatch batch, byte kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> message)
    {
        Span<byte> key = name.Length < 256 ? stackalloc byte[1 + name.Length] : new byte[1 + name.Length];
        key[0] = kind;
        name.CopyTo(key[1..]);
        batch.Put(Family.Auth, key, message);
    }

    public static void PutState(IStoreBatch batch, bool isEnabled, ulong revision, ulong enabledAt)
    {
        Span<byte> value = stackalloc byte[StateBytes];
        value[0] = isEnabled ? (byte)1 : (byte)0;
        BinaryPrimitives.WriteUInt64BigEndian(value[1..], revision);
        BinaryPrimitives.WriteUInt64BigEndian(value[(1 + sizeof(ulong))..], enabledAt);
        batch.Put(Family.Auth, StateKey, value);
    }

    /// <param name="batch">The batch that receives the records.</param>
    /// <param name="change">What has changed.</param>
    /// <param name="enabledAt">When authentication was last turned on, this change included.</param>
    public static void Put(IStoreBatch batch, AuthChange change, ulong enabledAt)
    {
        foreach (var entry in change.Entries)
        {
            var name = Encoding.UTF8.GetBytes(entry.Name);
            if (entry.Value is null)
            {
                batch.Delete(Family.Auth, [(byte)entry.Kind, .. name]);
            }
            else
            {
                Put(batch, (byte)entry.Kind, name, entry.Value.ToByteArray());
            }
        }

        PutState(batch, change.IsEnabled, change.Revision, enabledAt);
    }

    /// <summary>Loads all users and roles, and the authentication state.</summary>
    /// <exception cref="InvalidDataException">A record is damaged.</exception>
    public static AuthState Load(IStoreSnapshot snapshot)
    {
        var (isEnabled, revision, enabledAt) = ReadState(snapshot);
        try
        {
            AuthEntry[] entries =
            [
                .. Read(snapshot, User).Select(static user => Entry(AuthEntryKind.User, user.Name, Protos.User.Parser.ParseFrom(user.Message))),
                .. Read(snapshot, Role).Select(static role => Entry(AuthEntryKind.Role, role.Name, Protos.Role.Parser.ParseFrom(role.Message))),
            ];
            return AuthState.Of(new AuthChange(isEnabled, revision, entries), enabledAt);
        }
        catch (InvalidProtocolBufferException exception)
        {
            throw new InvalidDataException($"a stored user or role is damaged: {exception.Message}", exception);
        }

        static AuthEntry Entry(AuthEntryKind kind, byte[] name, IMessage value) => new(kind, Encoding.UTF8.GetString(name), value);
    }

    /// <summary>Whether authentication is enabled, the auth revision (1 until the first change), and the auth revision at which it was last enabled.</summary>
    public static (bool IsEnabled, ulong Revision, ulong EnabledAt) ReadState(IStoreSnapshot snapshot) =>
        snapshot.Read(Family.Auth, StateKey, 0, static (value, _) => value.Length == StateBytes
            ? Tuple.Create(
                value[0] != 0, BinaryPrimitives.ReadUInt64BigEndian(value[1..]), BinaryPrimitives.ReadUInt64BigEndian(value[(1 + sizeof(ulong))..]))
            : throw new InvalidDataException("the stored authentication state has the wrong length")) is { } state
            ? (state.Item1, state.Item2, state.Item3)
            : (false, 1, 0);

    /// <summary>All records of one kind, ordered by name.</summary>
    public static IEnumerable<(byte[] Name, byte[] Message)> Read(IStoreSnapshot snapshot, byte kind)
    {
        using var cursor = snapshot.Scan(Family.Auth, [kind], [(byte)(kind + 1)]);
        while (cursor.MoveNext())
        {
            yield return (cursor.Key[1..].ToArray(), cursor.Value.ToArray());
        }
    }
}
