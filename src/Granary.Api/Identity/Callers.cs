using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;

namespace Granary.Api.Identity;

/// <summary>Identifies the caller by the call's token, otherwise by the connection's certificate. An in-process call specifies its caller itself.</summary>
internal sealed class Callers(Replica replica, ITokens tokens, ILeadership leadership, ReadBarrier barrier, ExternalTokens? external = null)
{
    /// <summary>
    /// Waits for what the call's token needs: a later auth state, or an identity provider's key. The other methods rely on its result.
    /// </summary>
    /// <returns>Null if there is nothing to wait for; otherwise a task that never fails.</returns>
    public Task? Identify(CallContext call, IMessage? request) =>
        MayHaveMissedAuthEnable(call) ? CatchUp(call.Deadline)
        : replica.State.Auth.IsEnabled || request is WhoAmIRequest ? external?.Identify(call, request as AuthenticateRequest)
        : null;

    /// <summary>The caller; anonymous if authentication is disabled, whatever token the call has.</summary>
    /// <exception cref="EtcdException">The call has an invalid token.</exception>
    public Caller Of(CallContext call) => Find(call) ?? throw new EtcdException(EtcdError.InvalidAuthToken);

    /// <summary>Like <see cref="Of"/>, but it keeps an identity that needs no login, so that a watch can outlast `auth enable`.</summary>
    /// <inheritdoc cref="Of" path="/exception"/>
    public Caller OfWatch(CallContext call) =>
        call.TrustedCaller ?? (call is { Token: null, CertificateUser: { Length: > 0 } name } ? Caller.Of(name) : Of(call));

    /// <summary>Returns a test of whether a stream's sign-in still lasts; null if it has none that can end.</summary>
    /// <remarks>One with a password ends only with that password, because etcd's clients keep a watch beyond its token.</remarks>
    public Func<bool>? SignInOf(CallContext call)
    {
        if (call.ExternalToken is { } verdict)
        {
            return () => ExternalTokens.CallerOf(verdict) is not null;
        }

        if (call.Token is null || NameOf(call) is not { } name || PasswordOf(name) is not { } password)
        {
            return null;
        }

        return () => !replica.State.Auth.IsEnabled || PasswordOf(name) == password;

        ByteString? PasswordOf(string user) => replica.State.Auth.Users.GetValueOrDefault(user)?.Password;
    }

    /// <summary>Whether the caller is a known user or the server itself; always true if authentication is disabled.</summary>
    public bool IsUser(CallContext call)
    {
        var auth = replica.State.Auth;
        return !auth.IsEnabled || (Find(call) is { } caller && (caller.IsServer || auth.IsUser(caller)));
    }

    /// <summary>The caller's user name; null if the caller is anonymous or unknown.</summary>
    public string? NameOf(CallContext call) => Find(call)?.User;

    /// <summary>The caller of a method that every user may call.</summary>
    /// <exception cref="EtcdException">The caller is not an authenticated user.</exception>
    public Caller User(CallContext call)
    {
        var caller = Of(call);
        EtcdException.ThrowIf(AccessRules.CheckUser(replica.State.Auth, caller));
        return caller;
    }

    /// <summary>The caller of a method that requires the root role.</summary>
    /// <exception cref="EtcdException">The caller does not have the root role.</exception>
    public Caller Admin(CallContext call)
    {
        var caller = Of(call);
        EtcdException.ThrowIf(AccessRules.CheckAdmin(replica.State.Auth, caller));
        return caller;
    }

    /// <summary>Whether a token's user has the root role; always true if authentication is disabled.</summary>
    public bool IsAdmin(string? token)
    {
        var auth = replica.State.Auth;
        return !auth.IsEnabled || (token is not null && OfToken(token) is { } caller && AccessRules.CheckAdmin(auth, caller) is null);
    }

    /// <summary>The caller of a token that was issued to or presented by an earlier call; null if it is no longer valid.</summary>
    public Caller? OfToken(string token) => external?.FindCached(token) ?? tokens.Find(replica.State.Auth, token);

    // A lagging follower would ignore the token, and the call would then be rejected as anonymous.
    private bool MayHaveMissedAuthEnable(CallContext call) =>
        leadership.IsCluster && replica.State is { Auth.IsEnabled: false } state && SimpleTokens.IndexOf(call.Token) > state.AppliedIndex;

    // It does not wait for the token's own index, which a restored cluster may never reach.
    private async Task CatchUp(RequestDeadline deadline) =>
        await barrier.Pass(deadline).AsTask().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    // Null if the token is invalid.
    private Caller? Find(CallContext call)
    {
        var auth = replica.State.Auth;
        return !auth.IsEnabled ? Caller.Anonymous
            : call.TrustedCaller is { } trusted ? trusted
            : call.ExternalToken is { } verdict ? ExternalTokens.CallerOf(verdict)
            : call.Token is { } token ? tokens.Find(auth, token)
            : call.CertificateUser is { Length: > 0 } name ? Caller.Of(name)
            : Caller.Anonymous;
    }
}
