using Google.Protobuf;
using Granary.Protos;

namespace Granary.Mvcc.Auth;

/// <summary>The new state of a user or a role.</summary>
/// <param name="Kind">Whether the entry is a user or a role.</param>
/// <param name="Name">Its name.</param>
/// <param name="Value">A <see cref="User"/> or a <see cref="Role"/>; null if it was deleted.</param>
public sealed record AuthEntry(AuthEntryKind Kind, string Name, IMessage? Value)
{
    internal static AuthEntry Of(User user) => new(AuthEntryKind.User, user.Name.ToStringUtf8(), user);

    internal static AuthEntry Of(Role role) => new(AuthEntryKind.Role, role.Name.ToStringUtf8(), role);
}
