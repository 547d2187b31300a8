using System.Buffers;
using System.Buffers.Text;
using System.Globalization;
using System.Text.Json;
using Granary.Mvcc.Auth;
using Granary.Settings;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;
using static Granary.Mvcc.Auth.TokenVerdict;

namespace Granary.Security.Oidc;

/// <summary>Validates the tokens of the configured issuers, and refreshes their keys in the background.</summary>
/// <remarks>
/// Before its signature is verified, a token only selects among configured issuers and loaded keys; jku, x5u and jwk are never read. The
/// reasons are written here and not taken from the library's exceptions, which may quote the token.
/// </remarks>
internal sealed class TrustedIssuers(IEnumerable<IssuerOptions> options, ILogger logger) : BackgroundService, IIdentityProviders
{
    // An Entra ID token with its maximum of 200 groups has about 12,000.
    private const int MaxCharacters = 16 << 10;

    // Only for nbf: a new token must be usable although the issuer's clock is ahead, but no session may outlast its token.
    private static readonly TimeSpan ClockSkew = TimeSpan.FromMinutes(1);

    private static readonly string[] Algorithms = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512"];

    private static readonly SearchValues<char> Alphabet =
        SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.");

    private static readonly Rejected Malformed = new("it is not a well-formed JSON web token; opaque and encrypted ones are not supported");

    private readonly List<Issuer> _issuers = [.. options.Select(issuer => new Issuer(issuer, logger))];
    private readonly JsonWebTokenHandler _handler = new();

    public IReadOnlyList<SignInProvider> SignInProviders => [.. _issuers.Select(static issuer => issuer.SignIn).OfType<SignInProvider>()];

    public async Task<TokenVerdict> Validate(string token, CancellationToken cancellationToken)
    {
        if (token.Length > MaxCharacters)
        {
            return new Rejected($"it has {token.Length} characters, and the limit is {MaxCharacters}: have the issuer send fewer claims");
        }

        try
        {
            return !token.AsSpan().ContainsAnyExcept(Alphabet) && token.Split('.') is [var header, var payload, _]
                ? await Validate(token, Decode(header), Decode(payload), cancellationToken)
                : Malformed;
        }
        catch (Exception exception) when (exception is FormatException or JsonException or InvalidOperationException or ArgumentException)
        {
            return Malformed;
        }
    }

    // After a failed start the host would report the cancellation as a failure of this service.
    protected override async Task ExecuteAsync(CancellationToken stoppingToken) =>
        await Task.WhenAll(_issuers.Select(issuer => issuer.Run(stoppingToken))).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    // With a repeated claim, the library and this class could read different values.
    private static JsonElement Decode(string part) =>
        JsonElement.Parse(Base64Url.DecodeFromChars(part), new JsonDocumentOptions { AllowDuplicateProperties = false });

    private async Task<TokenVerdict> Validate(string token, JsonElement header, JsonElement payload, CancellationToken cancellationToken)
    {
        if (Claims.Text(payload, "iss") is not { } url)
        {
            var isMissing = Claims.Find(payload, "iss").ValueKind == JsonValueKind.Undefined;
            return isMissing ? Rejected.NoIssuer : new Rejected("its claim \"iss\" is not a string");
        }

        if (_issuers.Find(issuer => issuer.Options.Url == url) is not { } issuer)
        {
            return new Rejected($"its issuer {Claims.Quote(url)} is not exactly the url of an --oidc-issuer");
        }

        var (id, algorithm) = (Claims.Text(header, "kid"), Claims.Text(header, "alg") ?? "");
        if (!Algorithms.Contains(algorithm))
        {
            return new Rejected($"its algorithm {Claims.Quote(algorithm)} is not allowed: it must be signed with RSA or ECDSA");
        }

        if (header.TryGetProperty("crit", out _))
        {
            return new Rejected("its header requires extensions (crit), which are not supported");
        }

        if (WrongType(payload) is { } wrongType)
        {
            return new Rejected(wrongType);
        }

        return await issuer.Verify(id, algorithm, key => Verify(token, payload, issuer.Options, key), cancellationToken);
    }

    // The library reports such a claim only as a token that it cannot read.
    private static string? WrongType(JsonElement payload)
    {
        foreach (var claim in payload.EnumerateObject())
        {
            var value = claim.Value;
            var expected = claim.Name switch
            {
                "exp" or "nbf" or "iat" when !IsTime(value) => "a number of seconds",
                "aud" when !IsText(value) && !IsTexts(value) => "a string or an array of strings",
                "sub" when !IsText(value) && value.ValueKind != JsonValueKind.Number => "a string",
                "jti" or "azp" when !IsText(value) => "a string",
                _ => null,
            };
            if (expected is not null)
            {
                return $"its claim {Claims.Quote(claim.Name)} is not {expected}";
            }
        }

        return null;

        static bool IsText(JsonElement value) => value.ValueKind is JsonValueKind.String or JsonValueKind.Null;

        static bool IsTexts(JsonElement value) => value.ValueKind == JsonValueKind.Array && value.EnumerateArray().All(IsText);

        // The library also accepts a number in a string.
        static bool IsTime(JsonElement value) => value.ValueKind is JsonValueKind.Number or JsonValueKind.Null
            || (value.ValueKind == JsonValueKind.String && double.TryParse(value.GetString(), CultureInfo.InvariantCulture, out _));
    }

    /// <returns>Null if the key has not signed the token.</returns>
    private async Task<TokenVerdict?> Verify(string token, JsonElement payload, IssuerOptions issuer, SigningKey key)
    {
        var result = await _handler.ValidateTokenAsync(token, new TokenValidationParameters
        {
            ValidAlgorithms = Algorithms,
            IssuerSigningKeyResolver = (_, _, _, _) => [key.Key],
            ValidIssuer = issuer.Url,
            ValidAudiences = [issuer.Audience, issuer.ConsoleClientId ?? issuer.Audience],
            IgnoreTrailingSlashWhenValidatingAudience = false,
            RequireSignedTokens = true,
            RequireExpirationTime = true,
            ClockSkew = ClockSkew,
            LogValidationExceptions = false,
            LogTokenId = false,
        });
        if (result.IsValid)
        {
            var expiry = result.SecurityToken.ValidTo;
            return expiry > DateTime.UtcNow ? Identify(payload, issuer, key, expiry) : Expired(expiry);
        }

        return result.Exception switch
        {
            SecurityTokenInvalidSignatureException => null,
            SecurityTokenExpiredException expired => Expired(expired.Expires),
            SecurityTokenNoExpirationException => new Rejected("it has no exp claim: tokens must expire"),
            SecurityTokenNotYetValidException early => new Rejected($"it is not valid before {early.NotBefore:u}: check the clocks"),
            SecurityTokenInvalidLifetimeException => new Rejected("its nbf claim is after its exp claim"),
            SecurityTokenInvalidAudienceException => new Rejected(
                $"its audience {Claims.Quote(string.Join(' ', Claims.Texts(payload, "aud")))} is not {Claims.Quote(issuer.Audience)}"),
            _ => Malformed,
        };

        Rejected Expired(DateTime expiry) => new($"it expired at {expiry:u} (subject: {Claims.Quote(Claims.Text(payload, "sub"))})");
    }

    private static TokenVerdict Identify(JsonElement payload, IssuerOptions issuer, SigningKey key, DateTime expiry)
    {
        if (Claims.Text(payload, issuer.UsernameClaim) is not { } subject || !ExternalIdentity.IsValidClaim(subject))
        {
            return new Rejected(
                $"its claim {Claims.Quote(issuer.UsernameClaim)} is not a string of 1 to {ExternalIdentity.MaxClaimLength} printable "
                + "characters: check username-claim");
        }

        // Many providers let a user enter any address. Some send the claim as a string.
        var isVerified = Claims.Find(payload, "email_verified").ValueKind is JsonValueKind.Undefined or JsonValueKind.True
            || Claims.Text(payload, "email_verified") == "true";
        if (issuer.UsernameClaim == "email" && !isVerified)
        {
            return new Rejected($"the issuer has not verified its email address {Claims.Quote(subject)}");
        }

        var identity = ExternalIdentity.Of(issuer.Name, subject, Claims.Texts(payload, issuer.GroupsClaim));
        return new Accepted(Caller.Of(identity), new DateTimeOffset(expiry.Ticks, TimeSpan.Zero), key.IsTrusted);
    }
}
