using System.Collections.Concurrent;
using System.Collections.Immutable;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Mvcc.Auth;

/// <summary>
/// Users, roles and whether authentication is enabled, at one auth revision. The state is immutable: <see cref="With"/> creates the next
/// one. Its protobuf messages must not be modified either.
/// </summary>
public sealed class AuthState
{
    /// <summary>The name of the user that must exist to enable authentication, and of the role that has all permissions.</summary>
    public const string Root = "root";

    public static readonly AuthState Initial = new(
        false, 1, 0, ImmutableDictionary<string, User>.Empty, ImmutableDictionary<string, Role>.Empty);

    private const int MaxRuleSets = 10_000;

    private readonly ConcurrentDictionary<string, UserAccess> _access = new();

    // Keyed by the names of the matching rules, so that identities with the same rules share their permissions.
    private readonly ConcurrentDictionary<string, UserAccess> _accessByRules = new();

    // Identifies this state to a cached identity, which must not keep the state itself alive.
    private readonly object _id = new();

    private AuthState(
        bool isEnabled, ulong revision, ulong enabledAt, ImmutableDictionary<string, User> users, ImmutableDictionary<string, Role> roles)
    {
        IsEnabled = isEnabled;
        Revision = revision;
        EnabledAt = enabledAt;
        Users = users;
        Roles = roles;
    }

    public bool IsEnabled { get; }

    /// <summary>The auth revision; 1 until the first change.</summary>
    public ulong Revision { get; }

    /// <summary>The auth revision at which authentication was last turned on.</summary>
    public ulong EnabledAt { get; }

    /// <summary>The users by name.</summary>
    public ImmutableDictionary<string, User> Users { get; }

    /// <summary>The roles by name.</summary>
    public ImmutableDictionary<string, Role> Roles { get; }

    // The auth revision at which each user was added. It is not stored, and lacks the users of a state that was loaded.
    private ImmutableDictionary<string, ulong> AddedAt { get; init; } = ImmutableDictionary<string, ulong>.Empty;

    /// <summary>Restores a persisted state.</summary>
    /// <param name="all">The entire content of the state.</param>
    /// <param name="enabledAt">The auth revision at which authentication was last enabled.</param>
    public static AuthState Of(AuthChange all, ulong enabledAt)
    {
        var state = Initial.With(all);
        return new AuthState(state.IsEnabled, state.Revision, enabledAt, state.Users, state.Roles);
    }

    /// <summary>The state after a change.</summary>
    public AuthState With(AuthChange change)
    {
        var users = Users.ToBuilder();
        var roles = Roles.ToBuilder();
        var addedAt = AddedAt.ToBuilder();
        foreach (var entry in change.Entries)
        {
            switch (entry.Value)
            {
                case User user:
                    if (!users.ContainsKey(entry.Name))
                    {
                        addedAt[entry.Name] = change.Revision;
                    }

                    users[entry.Name] = user;
                    break;
                case Role role:
                    roles[entry.Name] = role;
                    break;
                case var _ when entry.Kind == AuthEntryKind.User:
                    users.Remove(entry.Name);
                    addedAt.Remove(entry.Name);
                    break;
                default:
                    roles.Remove(entry.Name);
                    break;
            }
        }

        return new AuthState(
            change.IsEnabled,
            change.Revision,
            change.IsEnabled && !IsEnabled ? change.Revision : EnabledAt,
            users.ToImmutable(),
            roles.ToImmutable())
        {
            AddedAt = addedAt.ToImmutable(),
        };
    }

    /// <summary>Whether this process has seen a user being added after an auth revision.</summary>
    public bool WasAddedAfter(string user, ulong revision) => AddedAt.GetValueOrDefault(user) > revision;

    /// <summary>A caller's permissions, or null if there is no such user or no rule for it. The result is cached.</summary>
    public UserAccess? AccessOf(Caller caller) =>
        caller.External is { } external ? AccessOf(external) : caller.User is { } name ? AccessOf(name) : null;

    /// <summary>Whether a caller is an existing user, or an external identity that a rule gives a role.</summary>
    public bool IsUser(Caller caller) =>
        caller.External is { } external ? AccessOf(external) is not null : caller.User is { } name && Users.ContainsKey(name);

    public IEnumerable<string> RolesOf(Caller caller) =>
        caller.External is { } external ? RolesOf(RulesOf(external)) : Users.GetValueOrDefault(caller.User ?? "")?.Roles ?? [];

    /// <summary>The names of the rules that give an identity a role. A user with a password is never a rule.</summary>
    public IReadOnlyList<string> RulesOf(ExternalIdentity identity) =>
        [.. identity.Names.Where(name => Users.GetValueOrDefault(name) is { Options.NoPassword: true, Roles.Count: > 0 })];

    private List<string> RolesOf(IReadOnlyList<string> rules) => [.. rules.SelectMany(rule => Users[rule].Roles).Distinct()];

    private UserAccess? AccessOf(string name)
    {
        if (_access.TryGetValue(name, out var access))
        {
            return access;
        }

        return Users.TryGetValue(name, out var user) ? _access.GetOrAdd(name, NewAccess(user.Roles)) : null;
    }

    private UserAccess? AccessOf(ExternalIdentity identity)
    {
        if (identity.LastAccess is { } last && last.StateId == _id)
        {
            return last.Access;
        }

        var rules = RulesOf(identity);
        var key = string.Join('\n', rules);
        if (!_accessByRules.TryGetValue(key, out var access) && rules.Count > 0)
        {
            if (_accessByRules.Count >= MaxRuleSets)
            {
                _accessByRules.Clear();
            }

            access = _accessByRules.GetOrAdd(key, NewAccess(RolesOf(rules)));
        }

        identity.LastAccess = new(_id, access);
        return access;
    }

    private UserAccess NewAccess(IList<string> roles)
    {
        var permissions = roles.SelectMany(name => Roles.TryGetValue(name, out var role) ? role.KeyPermission.AsEnumerable() : []).ToList();
        return new UserAccess(roles.Contains(Root), Union(Permission.Types.Type.Read), Union(Permission.Types.Type.Write));

        KeyIntervals Union(Permission.Types.Type kind) => KeyIntervals.Union(permissions
            .Where(permission => permission.PermType == kind || permission.PermType == Permission.Types.Type.Readwrite)
            .Select(static permission => new KeyRange(permission.Key, permission.RangeEnd)));
    }
}
