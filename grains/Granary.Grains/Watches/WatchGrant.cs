using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Storage.Replicas;

namespace Granary.Grains.Watches;

/// <summary>One watcher's permission, which lasts as long as its user may read its keys, whatever becomes of the token.</summary>
internal sealed class WatchGrant
{
    private readonly Replica _replica;
    private readonly Caller _caller;

    // The auth revision at the watcher's creation, if its local user existed then. A later user of that name is another one.
    private readonly ulong _userSeenAt;
    private ulong _checkedAt;

    /// <param name="replica">Has the current users and roles.</param>
    /// <param name="caller">The watcher's creator.</param>
    /// <param name="auth">The state in which the caller was allowed to create it.</param>
    public WatchGrant(Replica replica, Caller caller, AuthState auth)
    {
        _replica = replica;
        _caller = caller is { TokenRevision: not null, User: { } name } ? Caller.Of(name) : caller;
        _userSeenAt = caller.External is null && auth.IsUser(caller) ? auth.Revision : ulong.MaxValue;
        _checkedAt = auth.IsEnabled ? auth.Revision : 0;
    }

    /// <summary>Returns why the watcher must end, or null. It looks up a permission only after users or roles have changed.</summary>
    public EtcdError? Check(KeyRange keys)
    {
        var auth = _replica.State.Auth;
        if (!auth.IsEnabled || auth.Revision == _checkedAt)
        {
            return null;
        }

        var error = _caller.User is { } name && auth.WasAddedAfter(name, _userSeenAt)
            ? EtcdError.PermissionDenied
            : Access.Of(auth, _caller).Read(keys.Start, keys.End);
        _checkedAt = error is null ? auth.Revision : 0;
        return error;
    }
}
