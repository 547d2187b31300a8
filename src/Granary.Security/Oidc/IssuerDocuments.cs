using System.Net;
using System.Net.Http.Headers;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Granary.Security.Tls;
using Granary.Security.Trust;
using Granary.Settings;

namespace Granary.Security.Oidc;

/// <summary>
/// Loads an issuer's discovery document and key set. Every URL comes from the settings or from that document. The CA file and the bearer
/// token are read for each request, because Kubernetes replaces them.
/// </summary>
internal sealed class IssuerDocuments(IssuerOptions options)
{
    private const int MaxBytes = 1 << 20;

    private static readonly TimeSpan FetchTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Checks the configured files without using the network.</summary>
    /// <returns>The keys of the JWKS file; null if there is none.</returns>
    /// <exception cref="SettingsException">A file cannot be used.</exception>
    public List<SigningKey>? ReadFiles()
    {
        try
        {
            ReadAuthorities();
            ReadBearerToken();
            return options.JwksFile is { } file ? ReadKeyFile(file) : null;
        }
        catch (IssuerException exception)
        {
            throw new SettingsException($"--oidc-issuer {options.Name}: {exception.Message}");
        }
    }

    public async Task<Endpoints> Discover(CancellationToken cancellationToken)
    {
        var url = new Uri($"{options.Url.TrimEnd('/')}/.well-known/openid-configuration");
        var document = await Fetch(url, cancellationToken);
        var issuer = Claims.Text(document, "issuer");
        return issuer == options.Url
            ? new Endpoints(UrlOf("jwks_uri"), UrlOf("authorization_endpoint"), UrlOf("token_endpoint"))
            : throw new IssuerException($"{url} is for the issuer {Claims.Quote(issuer)}: set url to exactly that");

        Uri? UrlOf(string name) => IssuerOptions.SecureUrl(Claims.Text(document, name)) is { } found && (url.IsLoopback || IsTls(found))
            ? found
            : null;
    }

    public async Task<List<SigningKey>> LoadKeys(CancellationToken cancellationToken)
    {
        if (options.JwksFile is { } file)
        {
            return ReadKeyFile(file);
        }

        var url = options.JwksUrl ?? (await Discover(cancellationToken)).Keys
            ?? throw new IssuerException("its discovery document has no jwks_uri with https://: set jwks-url or jwks-file");
        return SigningKey.ParseSet(await Fetch(url, cancellationToken), url.AbsoluteUri);
    }

    private static bool IsTls(Uri url) => url.Scheme == Uri.UriSchemeHttps;

    private static List<SigningKey> ReadKeyFile(string file) => ReadFile("jwks-file", file, static file =>
    {
        using var content = File.OpenRead(file);
        return SigningKey.ParseSet(Parse(content, file), file);
    });

    private static T ReadFile<T>(string setting, string file, Func<string, T> read)
    {
        try
        {
            return read(file);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new IssuerException($"{setting} {file} cannot be used: {SystemErrors.OfFile(exception, file)}");
        }
    }

    // The reader honors a byte order mark.
    private static JsonElement Parse(Stream content, string source)
    {
        using var reader = new StreamReader(content);
        var text = new char[content.CanSeek ? Math.Min(content.Length, MaxBytes) : MaxBytes];
        try
        {
            return JsonElement.Parse(text.AsSpan(0, reader.ReadBlock(text)));
        }
        catch (JsonException exception)
        {
            throw new IssuerException($"{source} is not JSON of at most 1 MiB: see its line {exception.LineNumber + 1}");
        }
    }

    private X509Certificate2Collection? ReadAuthorities() =>
        options.CaFile is { } file ? CertificateFiles.ReadAll(file, $"oidc-issuer {options.Name}: ca-file") : null;

    private string? ReadBearerToken() => options.BearerTokenFile is { } file ? ReadFile("bearer-token-file", file, TokenText.Read) : null;

    // A discovery document may name any host for the keys, and that host must not receive the bearer token.
    private bool IsConfigured(Uri url) => url == options.JwksUrl
        || url.GetLeftPart(UriPartial.Authority) == IssuerOptions.SecureUrl(options.Url)?.GetLeftPart(UriPartial.Authority);

    private async Task<JsonElement> Fetch(Uri url, CancellationToken cancellationToken)
    {
        var authorities = ReadAuthorities();
        using var handler = new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            UseProxy = !url.IsLoopback,
            SslOptions = new SslClientAuthenticationOptions
            {
                CertificateChainPolicy = ChainTrust.Policy(authorities),
                RemoteCertificateValidationCallback = (_, server, chain, errors) =>
                    ChainTrust.AcceptsServer(server, chain, errors, authorities)
                        ? true
                        : throw new IssuerException($"its certificate is not trusted ({errors}): check the host name, or set ca-file"),
            },
        };
        using var http = new HttpClient(handler) { Timeout = FetchTimeout, MaxResponseContentBufferSize = MaxBytes };
        http.DefaultRequestHeaders.UserAgent.ParseAdd("granary");
        http.DefaultRequestHeaders.Authorization =
            IsConfigured(url) && ReadBearerToken() is { } token ? new AuthenticationHeaderValue("Bearer", token) : null;
        try
        {
            using var response = await http.GetAsync(url, cancellationToken);
            var remedy = response.StatusCode is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden
                ? $"set {(IsConfigured(url) ? "" : "jwks-url to it, and ")}bearer-token-file to a token that may read it"
                : "check the URL; redirects are not followed";
            return response.IsSuccessStatusCode
                ? Parse(await response.Content.ReadAsStreamAsync(cancellationToken), url.AbsoluteUri)
                : throw new IssuerException($"{url.AbsoluteUri} returned status {(int)response.StatusCode}: {remedy}");
        }
        catch (HttpRequestException exception)
        {
            throw new IssuerException($"cannot fetch {url.AbsoluteUri}: {exception.GetBaseException().Message}");
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IssuerException($"{url.AbsoluteUri} did not respond within {FetchTimeout.TotalSeconds} seconds");
        }
    }

    /// <summary>The URLs of a discovery document. One that is missing or insecure is null.</summary>
    public sealed record Endpoints(Uri? Keys, Uri? Authorization, Uri? Token);
}
