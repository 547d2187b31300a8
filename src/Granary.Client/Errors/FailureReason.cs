namespace Granary.Client;

/// <summary>Why a server has rejected a request, where the status code does not say. Later releases may add reasons.</summary>
public enum FailureReason
{
    /// <summary>None of the other reasons. The exception's type, status code and message describe the failure.</summary>
    Other = 0,

    /// <summary>The store's quota or disk is full.</summary>
    StoreFull = 1,

    /// <summary>The write exceeds the limit of a prefix. Only Granary has such limits.</summary>
    PrefixFull = 2,

    /// <summary>The server is overloaded, or the caller exceeds a rate limit. Retry later.</summary>
    TooManyRequests = 3,

    /// <summary>The request exceeds the server's <c>--max-request-bytes</c>.</summary>
    RequestTooLarge = 4,

    /// <summary>The txn exceeds the server's <c>--max-txn-ops</c>.</summary>
    TooManyOperations = 5,

    /// <summary>The lease has expired, was revoked or never existed.</summary>
    LeaseNotFound = 6,

    /// <summary>The server has authentication enabled, and the client has no credentials.</summary>
    AuthenticationRequired = 7,

    /// <summary>The server does not accept the token.</summary>
    InvalidToken = 8,

    /// <summary>Users or roles have changed since the token was issued.</summary>
    OutdatedToken = 9,

    /// <summary>The user lacks a permission.</summary>
    PermissionDenied = 10,
}
