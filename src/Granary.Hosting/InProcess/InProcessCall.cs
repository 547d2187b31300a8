using System.Net;
using Granary.Api.Calls;
using Granary.Mvcc.Auth;

namespace Granary.Hosting.InProcess;

/// <summary>The context of a call from a grain or service in this process, or from an Orleans client. It needs no authentication.</summary>
/// <param name="method">The method's path.</param>
/// <param name="origin">The source of the call.</param>
/// <param name="requiresLeader">Whether the call fails while there is no leader.</param>
/// <param name="ended">Canceled at the deadline, or with <paramref name="canceled"/>.</param>
/// <param name="canceled">The caller's own token.</param>
internal sealed class InProcessCall(
    string method, CallOrigin origin, bool requiresLeader, CancellationToken ended, CancellationToken canceled)
    : CallContext(method), IDisposable
{
    private List<IDisposable>? _held;

    public override CancellationToken CancellationToken => ended;

    public override bool IsPastDeadline => ended.IsCancellationRequested && !canceled.IsCancellationRequested;

    public override IPEndPoint? RemoteEndPoint => null;

    public override string Peer => origin.Peer;

    public override Caller? TrustedCaller => origin.Caller;

    public override LongRunningCalls? ApplicationCalls => origin.ApplicationCalls;

    public override string? Metadata(string key) => key switch
    {
        RequireLeaderKey when requiresLeader => "true",
        TraceParentKey => origin.TraceParent,
        TraceStateKey => origin.TraceState,
        _ => null,
    };

    public override void HoldUntilEnd(IDisposable held) => (_held ??= []).Add(held);

    public void Dispose() => _held?.ForEach(static held => held.Dispose());
}
