using Grpc.Core;

namespace Granary.Nemesis.Tests.Histories;

/// <summary>The error with which a call ended.</summary>
/// <param name="Member">The endpoint of the member that was called.</param>
/// <param name="Time">When the error arrived.</param>
/// <param name="Code">The gRPC status.</param>
/// <param name="Text">The error's text.</param>
internal sealed record Failure(string Member, TimeSpan Time, StatusCode Code, string Text)
{
    public FailureKind Kind => (Code, Text) switch
    {
        (StatusCode.DeadlineExceeded, _) or (_, "etcdserver: request timed out") => FailureKind.Timeout,
        _ when IsOfLease || IsOfToken(new Status(Code, Text)) => FailureKind.Expired,
        (_, "etcdserver: no leader") => FailureKind.NoLeader,
        (_, "etcdserver: mvcc: database space exceeded") => FailureKind.NoSpace,
        (StatusCode.FailedPrecondition or StatusCode.OutOfRange or StatusCode.PermissionDenied, _) => FailureKind.Forbidden,
        (_, "etcdserver: leader changed") => FailureKind.Forbidden,
        (_, "etcdserver: internal error, see the server's log") => FailureKind.Forbidden,
        _ => FailureKind.Unavailable,
    };

    /// <summary>Whether the call's lease does not exist.</summary>
    public bool IsOfLease => Text is "etcdserver: requested lease not found" or "mutex: session is expired";

    /// <summary>Whether the client has to log in again.</summary>
    public static bool IsOfToken(Status status) => status.StatusCode == StatusCode.Unauthenticated
        || status.Detail.EndsWith("etcdserver: invalid auth token", StringComparison.Ordinal)
        || status.Detail.EndsWith("etcdserver: revision of auth store is old", StringComparison.Ordinal);
}

internal enum FailureKind
{
    /// <summary>The connection failed, the server has stopped, or any other error.</summary>
    Unavailable,

    Timeout,

    /// <summary>The call's token or lease no longer exists, which is a regular response.</summary>
    Expired,

    NoSpace,

    /// <summary>The call required a leader.</summary>
    NoLeader,

    /// <summary>An error that no fault justifies, such as for a lease that is granted twice, or for a revision that exists.</summary>
    Forbidden,
}
