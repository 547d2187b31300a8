using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>What the client does after a failed attempt.</summary>
internal enum FailureAction
{
    /// <summary>The caller gets the error.</summary>
    Report,

    /// <summary>The member is healthy, but only another one can serve this request.</summary>
    TryAnotherMember,

    /// <summary>Calls avoid the endpoint until a probe succeeds. This one is retried if that is safe.</summary>
    LeaveEndpoint,
}

/// <summary>The table from errors to actions. Only <see cref="GrpcCalls"/> adds to it, for a rejected token and a full etcd.</summary>
/// <param name="Action">What to do next.</param>
/// <param name="MayBeApplied">Whether the request may have taken effect. Such a write is never repeated.</param>
internal readonly record struct FailureRule(FailureAction Action, bool MayBeApplied)
{
    public static FailureRule Of(RpcException failure) => failure switch
    {
        _ when Failures.IsCertainlyNotSent(failure) => new(FailureAction.LeaveEndpoint, MayBeApplied: false),
        _ when Failures.IsTransportFailure(failure) => new(FailureAction.LeaveEndpoint, MayBeApplied: true),

        // A server rejects these requests before it evaluates them.
        _ when Failures.IsFromLearner(failure) => new(FailureAction.LeaveEndpoint, MayBeApplied: false),
        _ when Failures.IsNotLeader(failure) => new(FailureAction.TryAnotherMember, MayBeApplied: false),
        { Status.Detail: Failures.NoLeader } => new(FailureAction.LeaveEndpoint, MayBeApplied: false),
        _ when ErrorTexts.ReasonOf(failure.Status.Detail) == FailureReason.TooManyRequests =>
            new(FailureAction.Report, MayBeApplied: false),

        { StatusCode: StatusCode.Unavailable or StatusCode.DeadlineExceeded } => new(FailureAction.LeaveEndpoint, MayBeApplied: true),
        { StatusCode: StatusCode.Cancelled or StatusCode.Unknown or StatusCode.Internal } => new(FailureAction.Report, MayBeApplied: true),
        _ => new(FailureAction.Report, MayBeApplied: false),
    };
}
