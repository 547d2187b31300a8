using Granary.Hosting.GrpcTransport;
using Granary.Hosting.Tls;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Server.InCluster;
using Granary.Storage.Replicas;
using Grpc.Core;

namespace Granary.Api.Identity;

/// <summary>
/// Identifies the caller by the token in the headers, otherwise by the connection's certificate. An in-process call specifies its caller itself.
/// </summary>
internal sealed class Callers(Replica replica, ITokens tokens)
{
    private const string TokenHeader = "token";
    private const string BearerPrefix = "Bearer ";

    /// <summary>The caller; anonymous if authentication is disabled, whatever token the call has.</summary>
    /// <exception cref="EtcdException">The call has an invalid token.</exception>
    public Caller Of(ServerCallContext context)
    {
        var auth = replica.State.Auth;
        if (!auth.IsEnabled)
        {
            return Caller.Anonymous;
        }

        if (context is InClusterCall direct)
        {
            return direct.Caller;
        }

        var http = context.Http();
        return ByToken(auth, http.Request.Headers)
            ?? (http.Features.Get<CertificateUser>()?.Name is { Length: > 0 } name ? Caller.Of(name) : Caller.Anonymous);
    }

    /// <summary>Whether the caller is a known user or the server itself; always true if authentication is disabled.</summary>
    public bool IsUser(ServerCallContext context) => KnownOf(context) is { } caller && IsUser(caller);

    /// <inheritdoc cref="IsUser(ServerCallContext)"/>
    public bool IsUser(Caller caller)
    {
        var auth = replica.State.Auth;
        return !auth.IsEnabled || caller.IsServer || (caller.User is { } name && auth.Users.ContainsKey(name));
    }

    /// <summary>The caller's user name; null if the caller is anonymous or unknown.</summary>
    public string? NameOf(ServerCallContext context) => KnownOf(context)?.User;

    /// <summary>The caller of a method that every user may call.</summary>
    /// <exception cref="EtcdException">The caller is not an authenticated user.</exception>
    public Caller User(ServerCallContext context)
    {
        var caller = Of(context);
        EtcdException.ThrowIf(AccessRules.CheckUser(replica.State.Auth, caller));
        return caller;
    }

    /// <summary>The caller of a method that requires the root role.</summary>
    /// <exception cref="EtcdException">The caller does not have the root role.</exception>
    public Caller Admin(ServerCallContext context)
    {
        var caller = Of(context);
        EtcdException.ThrowIf(AccessRules.CheckAdmin(replica.State.Auth, caller));
        return caller;
    }

    /// <summary>Requires the root role for a plain HTTP request. As in the gateway, its certificate is ignored.</summary>
    /// <exception cref="EtcdException">The caller does not have the root role.</exception>
    public void Admin(IHeaderDictionary headers) => EtcdException.ThrowIf(AccessRules.CheckAdmin(replica.State.Auth, Of(headers)));

    /// <summary>The caller of a plain HTTP request. As in the gateway, its certificate is ignored.</summary>
    /// <exception cref="EtcdException">The request has an invalid token.</exception>
    public Caller Of(IHeaderDictionary headers)
    {
        var auth = replica.State.Auth;
        return auth.IsEnabled ? ByToken(auth, headers) ?? Caller.Anonymous : Caller.Anonymous;
    }

    /// <summary>The user name of a plain HTTP request; null if the caller is anonymous or unknown.</summary>
    public string? NameOf(IHeaderDictionary headers)
    {
        try
        {
            return Of(headers).User;
        }
        catch (EtcdException)
        {
            return null;
        }
    }

    /// <summary>Whether a token's user has the root role; always true if authentication is disabled.</summary>
    public bool IsAdmin(string? token)
    {
        var auth = replica.State.Auth;
        return !auth.IsEnabled || (token is not null && tokens.Find(auth, token) is { } caller && AccessRules.CheckAdmin(auth, caller) is null);
    }

    private Caller? KnownOf(ServerCallContext context)
    {
        try
        {
            return Of(context);
        }
        catch (EtcdException)
        {
            return null;
        }
    }

    private Caller? ByToken(AuthState auth, IHeaderDictionary headers) =>
        TokenOf(headers) is { } token ? tokens.Find(auth, token) ?? throw new EtcdException(EtcdError.InvalidAuthToken) : null;

    /// <summary>The token of a request; null if it has none.</summary>
    public static string? TokenOf(IHeaderDictionary headers)
    {
        var given = headers.TryGetValue(TokenHeader, out var own) && own.Count > 0 ? own : headers.Authorization;
        return given.Count == 0 ? null
            : given[0] is not { } token ? ""
            : token.StartsWith(BearerPrefix, StringComparison.Ordinal) ? token[BearerPrefix.Length..]
            : token;
    }
}
