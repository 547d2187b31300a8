using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Granary.Settings;
using Microsoft.IdentityModel.Tokens;

namespace Granary.Security.Jwt;

/// <summary>The keys of JSON web tokens, for a method that they can be used with.</summary>
/// <param name="Method">The method's name in RFC 7518.</param>
/// <param name="Verifying">Verifies tokens.</param>
/// <param name="Signing">Signs tokens; null where others do.</param>
internal sealed record JwtKeys(string Method, SecurityKey Verifying, SecurityKey? Signing)
{
    private static readonly Dictionary<string, string> CurveOfMethod = new()
    {
        ["ES256"] = "1.2.840.10045.3.1.7",
        ["ES384"] = "1.3.132.0.34",
        ["ES512"] = "1.3.132.0.35",
    };

    /// <summary>A warning about the strength of the key, or null.</summary>
    public string? Weakness { get; private init; }

    /// <exception cref="SettingsException">A key or the method cannot be used.</exception>
    public static JwtKeys Read(JwtOptions options)
    {
        try
        {
            return options.SignMethod switch
            {
                "RS256" or "RS384" or "RS512" or "PS256" or "PS384" or "PS512" => new JwtKeys(
                    options.SignMethod,
                    new RsaSecurityKey(Rsa(options.PublicKeyFile ?? options.PrivateKeyFile)),
                    options.PrivateKeyFile is { } file ? new RsaSecurityKey(Rsa(file)) : null),
                "ES256" or "ES384" or "ES512" => new JwtKeys(
                    options.SignMethod,
                    new ECDsaSecurityKey(Ecdsa(options.SignMethod, options.PublicKeyFile ?? options.PrivateKeyFile)),
                    options.PrivateKeyFile is { } file ? new ECDsaSecurityKey(Ecdsa(options.SignMethod, file)) : null),
                "HS256" or "HS384" or "HS512" => Secret(options),
                Ed25519Key.Method => new JwtKeys(
                    options.SignMethod,
                    Ed25519Key.FromPem(ReadText(options.PublicKeyFile ?? options.PrivateKeyFile)),
                    options.PrivateKeyFile is { } file ? Ed25519Key.FromPem(ReadText(file)) : null),
                var other => throw new FormatException($"unknown signing method \"{other}\""),
            };
        }
        catch (FormatException exception)
        {
            throw Unusable(exception.Message);
        }
        catch (Exception exception) when (exception is CryptographicException or ArgumentException or PlatformNotSupportedException)
        {
            throw Unusable($"{string.Join(" or ", new[] { options.PublicKeyFile, options.PrivateKeyFile }.OfType<string>())} is not one unencrypted PEM key of the type that this method needs");
        }

        SettingsException Unusable(string problem) => new($"--auth-token: tokens cannot be signed with {options.SignMethod}: {problem}");
    }

    private static JwtKeys Secret(JwtOptions options)
    {
        var secret = ReadFile(options.PrivateKeyFile, File.ReadAllBytes);
        if (secret.Length == 0)
        {
            throw new FormatException($"{options.PrivateKeyFile} is empty");
        }

        // The library rejects a secret that is shorter than the hash. HMAC pads its key with zeros anyway, so padding it here gives the same signatures.
        var hashBytes = int.Parse(options.SignMethod[2..], CultureInfo.InvariantCulture) / 8;
        var key = new SymmetricSecurityKey([.. secret, .. new byte[Math.Max(0, hashBytes - secret.Length)]]);
        return new JwtKeys(options.SignMethod, key, key)
        {
            Weakness = secret.Length < hashBytes ? $"the secret has {secret.Length} bytes, and {options.SignMethod} should have at least {hashBytes}: a short secret can be guessed" : null,
        };
    }

    private static RSA Rsa(string? file)
    {
        var pem = ReadText(file);
        if (Certificate(pem) is { } certificate)
        {
            return certificate.GetRSAPublicKey() ?? throw new FormatException($"{file} has no RSA key");
        }

        var key = RSA.Create();
        key.ImportFromPem(pem);
        return key;
    }

    private static ECDsa Ecdsa(string method, string? file)
    {
        var pem = ReadText(file);
        var key = ECDsa.Create();
        if (Certificate(pem) is { } certificate)
        {
            key = certificate.GetECDsaPublicKey() ?? throw new FormatException($"{file} has no ECDSA key");
        }
        else
        {
            key.ImportFromPem(pem);
        }

        // A curve that is written out in numbers has no name.
        return key.ExportParameters(includePrivateParameters: false).Curve is { IsNamed: true } curve && curve.Oid.Value == CurveOfMethod[method]
            ? key
            : throw new FormatException($"the key in {file} is not on the curve that {method} requires");
    }

    private static X509Certificate2? Certificate(string pem) => pem.Contains("BEGIN CERTIFICATE", StringComparison.Ordinal) ? X509Certificate2.CreateFromPem(pem) : null;

    private static string ReadText(string? file) => ReadFile(file, File.ReadAllText);

    private static T ReadFile<T>(string? file, Func<string, T> read)
    {
        try
        {
            return read(file ?? throw new FormatException("no key is specified: set pub-key=FILE, and priv-key=FILE to sign tokens"));
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new FormatException($"{file} cannot be read: {SystemErrors.OfFile(exception, file!)}");
        }
    }
}
