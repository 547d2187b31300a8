namespace Granary.Mvcc.Auth;

/// <summary>The trusted issuers. The host registers this service only if there are any.</summary>
public interface IIdentityProviders
{
    /// <summary>The issuers through which the console offers a sign-in.</summary>
    IReadOnlyList<SignInProvider> SignInProviders { get; }

    /// <summary>Validates any text, and never throws. It may wait a few seconds for a key that it does not have.</summary>
    Task<TokenVerdict> Validate(string token, CancellationToken cancellationToken);
}
