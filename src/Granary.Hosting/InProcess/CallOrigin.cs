using Granary.Api.Calls;
using Granary.Mvcc.Auth;
using Granary.Orleans.Client;

namespace Granary.Hosting.InProcess;

/// <summary>The source of a call that needs no authentication.</summary>
/// <param name="Caller">The identity under which the call is made.</param>
/// <param name="Peer">The name of the source in the audit log.</param>
/// <param name="TraceParent">The W3C trace context of a caller in another process.</param>
/// <param name="TraceState">The vendor state of that context.</param>
internal sealed record CallOrigin(Caller Caller, string Peer, string? TraceParent = null, string? TraceState = null)
{
    /// <inheritdoc cref="CallContext.ApplicationCalls"/>
    public LongRunningCalls? ApplicationCalls { get; init; }

    public static CallOrigin Of(StoreRequest request) => new(CallerOf(request.UserName), "orleans-client", request.TraceParent, request.TraceState);

    private static Caller CallerOf(string? userName) => userName is null ? Caller.Server : Caller.Of(userName);
}
