using System.Collections.Concurrent;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Settings;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

namespace Granary.Security.Jwt;

/// <summary>
/// Stateless JSON web tokens, which any holder of the key can issue and verify. Each names its user and the auth revision at which it was issued; it grants no
/// access to keys at a later auth revision. Its expiry is not extended by use.
/// </summary>
internal sealed partial class JwtTokens : ITokens
{
    private const string UserClaim = "username";
    private const string RevisionClaim = "revision";

    // All stores have the same key, so without this claim the token of one store's root would open every other.
    private const string StoreClaim = "granary_store";

    // Verifying a signature takes longer than most requests, so verified tokens are cached. The cache is cleared when it is full.
    private const int MaxRemembered = 10_000;

    private readonly JwtKeys _keys;
    private readonly string? _store;
    private readonly TimeSpan _timeToLive;
    private readonly TimeProvider _time;
    private readonly JsonWebTokenHandler _handler = new() { SetDefaultTimesOnTokenCreation = false };
    private readonly TokenValidationParameters _validation;
    private readonly ConcurrentDictionary<string, (Caller Caller, DateTimeOffset Until)> _remembered = new(StringComparer.Ordinal);

    /// <exception cref="SettingsException">A key or the method cannot be used.</exception>
    public JwtTokens(JwtOptions options, TimeProvider time, ILogger? logger = null, ulong? storeId = null)
    {
        _store = storeId is null ? null : $"{storeId:x16}";
        _keys = JwtKeys.Read(options);
        if (_keys.Weakness is { } weakness && logger is not null)
        {
            LogWeakKey(logger, weakness);
        }

        _timeToLive = options.TimeToLive;
        _time = time;
        _validation = new TokenValidationParameters
        {
            ValidAlgorithms = [_keys.Method],
            IssuerSigningKey = _keys.Verifying,
            TryAllIssuerSigningKeys = true,
            RequireSignedTokens = true,
            RequireExpirationTime = false,
            ValidateIssuer = false,
            ValidateAudience = false,
            ValidateLifetime = false,
            LogValidationExceptions = false,
        };
        Try(options);
    }

    public string Assign(AuthState auth, User user, long index) => Sign(user.Name.ToStringUtf8(), auth.Revision);

    public Caller? Find(AuthState auth, string token)
    {
        var now = _time.GetUtcNow();
        if (_remembered.TryGetValue(token, out var known))
        {
            return known.Until > now ? known.Caller : null;
        }

        if (Recognize(token) is not var (caller, from, until) || until <= now || from > now)
        {
            return null;
        }

        if (_remembered.Count >= MaxRemembered)
        {
            _remembered.Clear();
        }

        _remembered[token] = (caller, until);
        return caller;
    }

    private (Caller Caller, DateTimeOffset From, DateTimeOffset Until)? Recognize(string text)
    {
        // Validation never waits: the keys are local, and there is no issuer to fetch them from.
        var result = _handler.ValidateTokenAsync(text, _validation).GetAwaiter().GetResult();
        if (!result.IsValid || result.SecurityToken is not JsonWebToken token)
        {
            return null;
        }

        if (!Equals(token.TryGetPayloadValue<object>(StoreClaim, out var store) ? store : null, _store))
        {
            return null;
        }

        // Read the claim as an object: the library would convert a number to a string.
        if (!token.TryGetPayloadValue<object>(UserClaim, out var name) || name is not string user || !token.TryGetPayloadValue<long>(RevisionClaim, out var revision) || revision < 0)
        {
            return null;
        }

        return (Caller.Of(user, (ulong)revision), Time(token, JwtRegisteredClaimNames.Nbf, DateTimeOffset.MinValue), Time(token, JwtRegisteredClaimNames.Exp, DateTimeOffset.MaxValue));
    }

    // A claim that is present but is not a valid time invalidates the token.
    private static DateTimeOffset Time(JsonWebToken token, string claim, DateTimeOffset absent) =>
        !token.TryGetPayloadValue<object>(claim, out _) ? absent
        : token.TryGetPayloadValue<long>(claim, out var seconds) && seconds is >= 0 and < 253_402_300_800 ? DateTimeOffset.FromUnixTimeSeconds(seconds)
        : absent == DateTimeOffset.MinValue ? DateTimeOffset.MaxValue : DateTimeOffset.MinValue;

    private string Sign(string user, ulong revision)
    {
        var credentials = new SigningCredentials(_keys.Signing ?? throw new EtcdException(EtcdError.VerifyOnly), _keys.Method);
        var claims = new Dictionary<string, object> { [UserClaim] = user, [RevisionClaim] = (long)revision };
        if (_store is not null)
        {
            claims[StoreClaim] = _store;
        }

        return _handler.CreateToken(new SecurityTokenDescriptor
        {
            Claims = claims,
            Expires = (_time.GetUtcNow() + _timeToLive).UtcDateTime,
            SigningCredentials = credentials,
        });
    }

    /// <summary>Signs and verifies a token, so that keys that do not match each other or the method are detected before the first login.</summary>
    private void Try(JwtOptions options)
    {
        if (_keys.Signing is null)
        {
            return;
        }

        try
        {
            if (Recognize(Sign("nobody", 0)) is null)
            {
                throw new SettingsException($"--auth-token: {options.PublicKeyFile} is not the public key of {options.PrivateKeyFile}");
            }
        }
        catch (Exception exception) when (exception is not SettingsException)
        {
            throw new SettingsException($"--auth-token: tokens cannot be signed with {options.SignMethod} and {options.PrivateKeyFile}: it is not a private key, it does not match pub-key, or it is an RSA key of fewer than 2048 bits");
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "--auth-token: {Weakness}")]
    private static partial void LogWeakKey(ILogger logger, string weakness);
}
