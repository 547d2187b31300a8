using Granary.Mvcc.Errors;

namespace Granary.Mvcc.Auth;

/// <summary>The result of validating an identity provider's token.</summary>
public abstract record TokenVerdict
{
    /// <param name="Caller">The token's identity.</param>
    /// <param name="ExpiresAt">The token's expiry.</param>
    /// <param name="IsKeyTrusted">Whether the issuer still publishes the key that signed the token.</param>
    public sealed record Accepted(Caller Caller, DateTimeOffset ExpiresAt, Func<bool> IsKeyTrusted) : TokenVerdict;

    /// <param name="Reason">A clause about the token, for the log and for its holder. Any claims in it are quoted.</param>
    /// <param name="Failure">The call's error if the cause lies with the server, so that another token would not help.</param>
    public sealed record Rejected(string Reason, EtcdError? Failure = null) : TokenVerdict
    {
        public static readonly Rejected NoIssuer = new("it has no iss claim");
    }
}
