namespace Granary.Settings;

/// <summary>How JSON web tokens are signed and verified, as set by <c>--auth-token=jwt,…</c>.</summary>
/// <param name="SignMethod">RS256 and the like, by its name in RFC 7518.</param>
/// <param name="PublicKeyFile">The PEM file of the verification key, or of its certificate.</param>
/// <param name="PrivateKeyFile">The file of the signing key: PEM, or the raw secret for the HS methods. Null if tokens are signed elsewhere.</param>
/// <param name="TimeToLive">How long a token is valid.</param>
internal sealed record JwtOptions(string SignMethod, string? PublicKeyFile, string? PrivateKeyFile, TimeSpan TimeToLive)
{
    private const string Kind = "jwt";

    private static readonly TimeSpan DefaultTimeToLive = TimeSpan.FromMinutes(5);

    /// <summary>Null for simple tokens.</summary>
    /// <exception cref="FormatException">The text is neither <c>simple</c> nor <c>jwt</c> with its required options.</exception>
    public static JwtOptions? Parse(string text)
    {
        var parts = text.Split(',', StringSplitOptions.TrimEntries);
        if (text == "simple")
        {
            return null;
        }

        if (parts[0] != Kind)
        {
            throw new FormatException($"\"{parts[0]}\" is neither simple nor jwt");
        }

        var options = new Dictionary<string, string>();
        foreach (var part in parts.Skip(1))
        {
            if (part.Split('=', 2) is not [("pub-key" or "priv-key" or "sign-method" or "ttl") and var name, { Length: > 0 } value] || !options.TryAdd(name, value))
            {
                throw new FormatException($"\"{part}\" is none of pub-key=FILE, priv-key=FILE, sign-method=METHOD, ttl=DURATION, each once");
            }
        }

        var timeToLive = options.TryGetValue("ttl", out var ttl) ? FlagValues.Duration(ttl) : DefaultTimeToLive;
        return new JwtOptions(
            options.GetValueOrDefault("sign-method") ?? throw new FormatException("jwt needs sign-method=METHOD, such as RS256"),
            options.GetValueOrDefault("pub-key"),
            options.GetValueOrDefault("priv-key"),
            timeToLive > TimeSpan.Zero ? timeToLive : throw new FormatException("the ttl of tokens must be positive"));
    }
}
