using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Mvcc.Auth;
using Granary.Protos;

namespace Granary.Api.Audit;

/// <summary>The pipeline's audit stage.</summary>
/// <param name="callers">Identifies the caller.</param>
/// <param name="options">Names the store.</param>
/// <param name="logger">Receives failures to write the audit log.</param>
/// <param name="log">The audit log; null if it is disabled.</param>
internal sealed class CallAudit(Callers callers, ApiOptions options, ILogger<CallAudit> logger, AuditLog? log = null)
{
    /// <summary>Starts auditing a call; null if the audit log is disabled. The user is resolved now, because the call may invalidate its token.</summary>
    public AuditedCall? Begin(CallContext call, IMessage? request) => log is null
        ? null
        : new AuditedCall(log, logger, call, request, UserOf(call, request), options.StoreName);

    private string? UserOf(CallContext call, IMessage? request) =>
        request is AuthenticateRequest logIn && call.ExternalToken is not TokenVerdict.Accepted
            ? AuditedRequest.Short(logIn.Name)
            : callers.NameOf(call);
}
