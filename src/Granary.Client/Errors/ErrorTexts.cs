namespace Granary.Client;

/// <summary>Finds the reason in a server's error text. etcd's API has nothing else that distinguishes errors with the same code.</summary>
internal static class ErrorTexts
{
    public const string StoreFull = "etcdserver: mvcc: database space exceeded";

    // Only the start of a text counts, because a key or a remedy may follow. For some calls, etcd reports the error of its auth package.
    private static readonly (string Start, FailureReason Reason)[] Reasons =
    [
        (StoreFull, FailureReason.StoreFull),
        ("granary: quota exceeded", FailureReason.PrefixFull),
        ("etcdserver: too many requests", FailureReason.TooManyRequests),
        ("etcdserver: request is too large", FailureReason.RequestTooLarge),
        ("etcdserver: too many operations in txn request", FailureReason.TooManyOperations),
        ("etcdserver: requested lease not found", FailureReason.LeaseNotFound),
        ("etcdserver: user name is empty", FailureReason.AuthenticationRequired),
        ("auth: user name is empty", FailureReason.AuthenticationRequired),
        ("etcdserver: invalid auth token", FailureReason.InvalidToken),
        ("auth: invalid auth token", FailureReason.InvalidToken),
        ("granary: invalid auth token", FailureReason.InvalidToken),
        ("etcdserver: revision of auth store is old", FailureReason.OutdatedToken),
        ("etcdserver: permission denied", FailureReason.PermissionDenied),
    ];

    /// <param name="text">The detail of a status, or the reason for canceling a watch.</param>
    public static FailureReason ReasonOf(string text)
    {
        // A canceled watch has the form "rpc error: code = CODE desc = TEXT".
        var detail = text.StartsWith("rpc error: ", StringComparison.Ordinal) ? text.Split(" desc = ", 2)[^1] : text;
        return Array.Find(Reasons, known => detail.StartsWith(known.Start, StringComparison.Ordinal)).Reason;
    }
}
