using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Routing;
using Granary.Api.Routing.Writes;
using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Storage.Replicas;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>The Auth service: hashes passwords, submits each change to the log, and issues tokens.</summary>
internal sealed class AuthService(
    Replica replica, ReadBarrier barrier, LeaderWrites writes, GrainRouter router, LocalMember member, Callers callers, ITokens tokens,
    SessionSharing sharing, Passwords passwords, RequestSize size)
{
    public Task<AuthEnableResponse> AuthEnable(AuthEnableRequest request, CallContext call) =>
        Change(request, call, header => new AuthEnableResponse { Header = header });

    public Task<AuthDisableResponse> AuthDisable(AuthDisableRequest request, CallContext call) =>
        Change(request, call, header => new AuthDisableResponse { Header = header });

    public Task<AuthStatusResponse> AuthStatus(AuthStatusRequest request, CallContext call) => Read(
        call,
        (auth, caller) =>
        {
            EtcdException.ThrowIf(AccessRules.CheckAdmin(auth, caller));
            return new AuthStatusResponse { Enabled = auth.IsEnabled, AuthRevision = auth.Revision };
        },
        (response, header) => response.Header = header);

    public async Task<AuthenticateResponse> Authenticate(AuthenticateRequest request, CallContext call)
    {
        var token = call.ExternalToken switch
        {
            null => await LogIn(request, call.Deadline),

            // The provider's token is the session: every member can verify it, and nothing outlasts it.
            TokenVerdict.Accepted => ExternalTokens.TokenOf(request),
            _ => throw new EtcdException(EtcdError.AuthFailed),
        };
        return new AuthenticateResponse { Token = token, Header = member.NewHeader() };
    }

    public Task<AuthUserAddResponse> UserAdd(AuthUserAddRequest request, CallContext call) => Change(
        request,
        call,
        header => new AuthUserAddResponse { Header = header },
        () => request.Options?.NoPassword is true
            ? Task.FromResult(ByteString.Empty)
            : passwords.Hash(request.Password, call.Deadline.Token));

    public Task<AuthUserGetResponse> UserGet(AuthUserGetRequest request, CallContext call) => Read(
        call, (auth, caller) => AuthRules.Get(auth, caller, request), (response, header) => response.Header = header);

    public Task<AuthUserListResponse> UserList(AuthUserListRequest request, CallContext call) => Read(
        call, (auth, caller) => AuthRules.List(auth, caller, request), (response, header) => response.Header = header);

    public Task<AuthUserDeleteResponse> UserDelete(AuthUserDeleteRequest request, CallContext call) =>
        Change(request, call, header => new AuthUserDeleteResponse { Header = header });

    public Task<AuthUserChangePasswordResponse> UserChangePassword(AuthUserChangePasswordRequest request, CallContext call) => Change(
        request,
        call,
        header => new AuthUserChangePasswordResponse { Header = header },
        () => request.Password.Length > 0 ? passwords.Hash(request.Password, call.Deadline.Token) : Task.FromResult(GivenHash(request)));

    public Task<AuthUserGrantRoleResponse> UserGrantRole(AuthUserGrantRoleRequest request, CallContext call) =>
        Change(request, call, header => new AuthUserGrantRoleResponse { Header = header });

    public Task<AuthUserRevokeRoleResponse> UserRevokeRole(AuthUserRevokeRoleRequest request, CallContext call) =>
        Change(request, call, header => new AuthUserRevokeRoleResponse { Header = header });

    public Task<AuthRoleAddResponse> RoleAdd(AuthRoleAddRequest request, CallContext call) =>
        Change(request, call, header => new AuthRoleAddResponse { Header = header });

    public Task<AuthRoleGetResponse> RoleGet(AuthRoleGetRequest request, CallContext call) => Read(
        call, (auth, caller) => AuthRules.Get(auth, caller, request), (response, header) => response.Header = header);

    public Task<AuthRoleListResponse> RoleList(AuthRoleListRequest request, CallContext call) => Read(
        call, (auth, caller) => AuthRules.List(auth, caller, request), (response, header) => response.Header = header);

    public Task<AuthRoleDeleteResponse> RoleDelete(AuthRoleDeleteRequest request, CallContext call) =>
        Change(request, call, header => new AuthRoleDeleteResponse { Header = header });

    public Task<AuthRoleGrantPermissionResponse> RoleGrantPermission(AuthRoleGrantPermissionRequest request, CallContext call) =>
        Change(request, call, header => new AuthRoleGrantPermissionResponse { Header = header });

    public Task<AuthRoleRevokePermissionResponse> RoleRevokePermission(AuthRoleRevokePermissionRequest request, CallContext call) =>
        Change(request, call, header => new AuthRoleRevokePermissionResponse { Header = header });

    // The base64 hash that the client computed itself; empty for a password that never matches.
    private static ByteString GivenHash(AuthUserChangePasswordRequest request)
    {
        try
        {
            // .NET skips white space in base64; Go does not.
            return request.HashedPassword.AsSpan().IndexOfAny(' ', '\t') < 0 ? ByteString.FromBase64(request.HashedPassword) : throw new FormatException();
        }
        catch (FormatException)
        {
            throw new EtcdException(EtcdError.UserWithoutPassword);
        }
    }

    private static EtcdError? CheckPassword(IMessage request) => request switch
    {
        AuthUserAddRequest { Options.NoPassword: true } => null,
        AuthUserAddRequest add => Passwords.Check(add.Password),
        AuthUserChangePasswordRequest change => Passwords.Check(change.Password),
        _ => null,
    };

    private async Task<string> LogIn(AuthenticateRequest request, RequestDeadline deadline)
    {
        await barrier.Pass(deadline);
        while (true)
        {
            var user = FindUser(replica.State.Auth, request.Name);
            EtcdException.ThrowIf(user?.Options?.NoPassword is true ? EtcdError.UserWithoutPassword : null);
            if (!await passwords.Verify(request.Password, user?.Password, deadline.Token))
            {
                throw new EtcdException(EtcdError.AuthFailed);
            }

            // The password may have been changed while it was compared.
            var state = replica.State;
            if (FindUser(state.Auth, request.Name) is { } now && now.Password == user!.Password)
            {
                var token = tokens.Assign(state.Auth, now, state.AppliedIndex);
                if (tokens is SimpleTokens simple && simple.Share(token, state.AppliedIndex) is { } session)
                {
                    await sharing.Share(session);
                }

                return token;
            }
        }
    }

    private static User? FindUser(AuthState auth, string name)
    {
        EtcdException.ThrowIf(auth.IsEnabled ? null : EtcdError.AuthNotEnabled);
        return auth.Users.GetValueOrDefault(name);
    }

    private async Task<TResponse> Read<TResponse>(
        CallContext call, Func<AuthState, Caller, TResponse> read, Action<TResponse, ResponseHeader> setHeader)
    {
        await barrier.Pass(call.Deadline);
        var response = read(replica.State.Auth, callers.Of(call));
        setHeader(response, member.NewHeader());
        return response;
    }

    private async Task<TResponse> Change<TResponse>(
        IMessage request, CallContext call, Func<ResponseHeader, TResponse> respond, Func<Task<ByteString>>? hash = null)
    {
        EtcdException.ThrowIf(CheckPassword(request));
        await barrier.Pass(call.Deadline);
        var caller = callers.Of(call);
        size.Check(request);

        // Hashing is expensive, so reject unauthorized callers first. The permission is checked again when the change is evaluated.
        EtcdException.ThrowIf(AccessRules.CheckAdmin(replica.State.Auth, caller));
        var hashed = hash is null ? ByteString.Empty : await hash();
        await writes.WriteRecord(
            caller,
            (leader, caller) => router.Keyspace(leader).ChangeAuth(new AuthRequest(request), hashed, caller, call.Deadline.Token),
            call.Deadline);
        return respond(member.NewHeader());
    }
}
