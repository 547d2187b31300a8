namespace Granary.Settings;

/// <summary>A trusted OpenID Connect issuer, as set by <c>--oidc-issuer</c>.</summary>
/// <param name="Name">The part of an identity's name that stands for the issuer.</param>
/// <param name="Url">The exact value of the tokens' iss claim.</param>
/// <param name="Audience">The value that a token's aud claim must contain.</param>
internal sealed record IssuerOptions(string Name, string Url, string Audience)
{
    private const int MaxNameLength = 32;
    private const string MustBeSecure = "must be an https:// URL without credentials; http:// is allowed only for a loopback address";

    private static readonly string[] Keys =
    [
        "name", "url", "audience", "username-claim", "groups-claim", "ca-file", "jwks-url", "jwks-file", "bearer-token-file",
        "refresh-interval", "console-client-id", "console-scopes",
    ];

    public string UsernameClaim { get; init; } = "sub";

    public string GroupsClaim { get; init; } = "groups";

    /// <summary>The CAs that verify the issuer's servers; null for the system's.</summary>
    public string? CaFile { get; init; }

    /// <summary>Replaces the jwks_uri of the discovery document, as does <see cref="JwksFile"/>.</summary>
    public Uri? JwksUrl { get; init; }

    public string? JwksFile { get; init; }

    /// <summary>The token with which the discovery document and the keys are fetched.</summary>
    public string? BearerTokenFile { get; init; }

    /// <summary>How often the keys are loaded, and so how long a withdrawn key may still be trusted.</summary>
    public TimeSpan RefreshInterval { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>The console's public client at the issuer, whose ID tokens are accepted too; null for no sign-in.</summary>
    public string? ConsoleClientId { get; init; }

    public string ConsoleScopes { get; init; } = "openid profile email";

    /// <summary>Parses a URL whose server cannot be impersonated: https, or http on loopback. Null for any other text.</summary>
    public static Uri? SecureUrl(string? text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url) && url is { UserInfo: "", Fragment: "" }
        && url is { Scheme: "https" } or { Scheme: "http", IsLoopback: true }
            ? url
            : null;

    /// <summary>Parses issuers that are separated by semicolons, each a list of KEY=VALUE.</summary>
    /// <exception cref="FormatException">An issuer is invalid.</exception>
    public static IReadOnlyList<IssuerOptions> ParseAll(string text)
    {
        var issuers = text.Split(Flag.Separator, StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Select(Parse).ToList();
        var repeated = issuers.Find(issuer => issuers.Count(other => other.Name == issuer.Name || other.Url == issuer.Url) > 1);
        return repeated is null ? issuers : throw new FormatException($"the name or the url of \"{repeated.Name}\" is used by two issuers");
    }

    private static IssuerOptions Parse(string text)
    {
        var values = Values(text);
        var issuer = new IssuerOptions(Required("name"), Required("url"), Required("audience"));
        if (issuer.Name.Length > MaxNameLength || !issuer.Name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.'))
        {
            throw new FormatException($"the name \"{issuer.Name}\" must be at most {MaxNameLength} letters, digits, '-', '_' and '.'");
        }

        issuer = issuer with
        {
            UsernameClaim = values.GetValueOrDefault("username-claim", issuer.UsernameClaim),
            GroupsClaim = values.GetValueOrDefault("groups-claim", issuer.GroupsClaim),
            CaFile = values.GetValueOrDefault("ca-file"),
            JwksUrl = values.ContainsKey("jwks-url") ? UrlOf("jwks-url") : null,
            JwksFile = values.GetValueOrDefault("jwks-file"),
            BearerTokenFile = values.GetValueOrDefault("bearer-token-file"),
            RefreshInterval = values.TryGetValue("refresh-interval", out var time) ? FlagValues.Duration(time) : issuer.RefreshInterval,
            ConsoleClientId = values.GetValueOrDefault("console-client-id"),
            ConsoleScopes = values.GetValueOrDefault("console-scopes", issuer.ConsoleScopes),
        };

        // Without discovery nothing is fetched from the url, so it can be any text.
        var url = SecureUrl(issuer.Url);
        var isDocument = url is { Query.Length: > 0 } || issuer.Url.Contains("/.well-known/", StringComparison.Ordinal);
        var problem = issuer switch
        {
            { JwksUrl: null, JwksFile: null } when url is null => $"url {MustBeSecure}. Any other issuer needs jwks-file or jwks-url",
            { ConsoleClientId: not null } when url is null => $"for console-client-id, url {MustBeSecure}",
            _ when isDocument => "url must be the tokens' iss claim, without /.well-known/openid-configuration or a query",
            { JwksUrl: not null, JwksFile: not null } => "set jwks-url or jwks-file, not both",
            { RefreshInterval: { TotalSeconds: < 1 } or { TotalDays: > 1 } } => "refresh-interval must be from 1s to 1d",
            { ConsoleClientId: null } when values.ContainsKey("console-scopes") => "console-scopes needs console-client-id",
            _ when !issuer.ConsoleScopes.Split(' ').Contains("openid") => "console-scopes must include openid; separate them by spaces",
            _ => null,
        };
        return problem is null ? issuer : throw new FormatException($"{issuer.Name}: {problem}");

        string Required(string key) =>
            values.GetValueOrDefault(key) ?? throw new FormatException($"{key} is missing: each issuer needs name, url and audience");

        Uri UrlOf(string key) => SecureUrl(values[key]) ?? throw new FormatException($"{values["name"]}: {key} {MustBeSecure}");
    }

    private static Dictionary<string, string> Values(string text)
    {
        var values = new Dictionary<string, string>();
        foreach (var part in FlagValues.List(text))
        {
            if (part.Split('=', 2, StringSplitOptions.TrimEntries) is not [var key, { Length: > 0 } value])
            {
                throw new FormatException($"\"{part}\" is not KEY=VALUE: write name=NAME,url=URL,audience=AUDIENCE");
            }

            if (!Keys.Contains(key))
            {
                var remedy = Spelling.Closest(key, Keys) is { } close ? $"did you mean \"{close}\"?" : $"use {string.Join(", ", Keys)}";
                throw new FormatException($"an issuer has no setting \"{key}\"; {remedy}");
            }

            if (!values.TryAdd(key, value))
            {
                throw new FormatException($"{key} is set twice: separate issuers by semicolons, or repeat the flag");
            }
        }

        return values;
    }
}
