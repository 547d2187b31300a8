using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Routing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos.Admin;
using Granary.Storage.Replicas;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>Granary's own service that describes the caller. It evaluates a provider's token even while authentication is off.</summary>
internal sealed class IdentityService(Replica replica, Callers callers, LocalMember member)
{
    public Task<WhoAmIResponse> WhoAmI(WhoAmIRequest request, CallContext call)
    {
        if (call.ExternalToken is TokenVerdict.Rejected rejected)
        {
            throw CallErrors.Of(StatusCode.Unauthenticated, $"granary: invalid auth token: {rejected.Reason}");
        }

        var auth = replica.State.Auth;
        var token = call.ExternalToken as TokenVerdict.Accepted;
        var caller = token?.Caller ?? callers.Of(call);
        EtcdException.ThrowIf(auth.IsEnabled && caller is { User: null, IsServer: false } ? EtcdError.UserEmpty : null);
        return Task.FromResult(new WhoAmIResponse
        {
            Header = member.NewHeader(),
            AuthEnabled = auth.IsEnabled,
            User = caller.User ?? "",
            Roles = { auth.RolesOf(caller).Order(StringComparer.Ordinal) },
            Groups = { caller.External?.Names.Skip(1) ?? [] },
            Rules = { caller.External is { } external ? auth.RulesOf(external) : [] },
            ExpiresAt = token?.ExpiresAt.ToUnixTimeSeconds() ?? 0,
        });
    }
}
