using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;

namespace Granary.Client;

/// <summary>The endpoints, credentials and timeouts of a client.</summary>
public sealed class GranaryClientOptions
{
    // About 24 days. Timers accept twice that, which leaves a margin for transports that add to the timeout.
    private static readonly TimeSpan MaxTimeout = TimeSpan.FromMilliseconds(int.MaxValue);

    /// <summary>
    /// The addresses of the servers, such as <c>http://10.0.0.1:2379</c>. Use <c>https</c> for TLS. Calls are distributed round-robin and
    /// skip endpoints that do not respond.
    /// </summary>
    public IList<string> Endpoints { get; } = [];

    /// <summary>The user name, if the servers require authentication. The client obtains and renews auth tokens automatically.</summary>
    public string? UserName { get; set; }

    /// <summary>The user's password.</summary>
    public string? Password { get; set; }

    /// <summary>
    /// Returns a token of an identity provider that the servers trust, instead of a user name and password. It is called for the first
    /// request, in the background once half of the token's remaining life or an hour has passed, and when a server rejects the token.
    /// </summary>
    public Func<CancellationToken, ValueTask<string>>? TokenProvider { get; set; }

    /// <summary>
    /// A file with such a token, for example a projected service account token of Kubernetes. It is read when
    /// <see cref="TokenProvider"/> would be called, and after a minute at the latest.
    /// </summary>
    public string? TokenFile { get; set; }

    /// <summary>The client certificate for mutual TLS, including its private key.</summary>
    public X509Certificate2? ClientCertificate { get; set; }

    /// <summary>The CA certificates that verify the servers' certificates. If empty, the system's trust store is used.</summary>
    public X509Certificate2Collection TrustedAuthorities { get; } = [];

    /// <summary>
    /// The secret of a cluster that has one, in place of certificates. All endpoints then use mutual TLS, also those with <c>http</c>.
    /// While the secret is being replaced, it has one on each line, of which the first is presented and all are accepted.
    /// </summary>
    public string? Secret { get; set; }

    /// <summary>The timeout of a call, including all retries on all endpoints. The default is 10 seconds.</summary>
    public TimeSpan CallTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>The timeout for connecting to an endpoint, after which it counts as unavailable. The default is 3 seconds.</summary>
    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(3);

    /// <summary>
    /// How long a connection with open calls or watches may receive nothing before the client sends a keep-alive ping. The default is 10
    /// seconds.
    /// </summary>
    public TimeSpan KeepAlivePingDelay { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long the client waits for the response to a keep-alive ping before it closes the connection. The default is 5 seconds.
    /// </summary>
    /// <remarks>The client also closes a connection whose send buffer stays full for the sum of both keep-alive settings.</remarks>
    public TimeSpan KeepAlivePingTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>Creates the logger for failovers, lost leases and other events. <c>AddGranaryClient</c> sets the application's.</summary>
    public ILoggerFactory? LoggerFactory { get; set; }

    /// <summary>The secret of the Orleans application. It does not apply to a store for which the client has certificates.</summary>
    /// <remarks>It is lazy, because these options take part in deciding where the application's store and its secret are.</remarks>
    internal Lazy<string?>? ApplicationSecret { get; set; }

    internal bool HasCertificates => ClientCertificate is not null || TrustedAuthorities.Count > 0;

    internal string? EffectiveSecret => Secret ?? (HasCertificates ? null : ApplicationSecret?.Value);

    /// <summary>The endpoints, with the scheme that the connections use.</summary>
    internal IEnumerable<string> Addresses => EffectiveSecret is null
        ? Endpoints
        : Endpoints.Select(static endpoint => new Uri(endpoint)).Select(static url => $"https://{url.Host}:{url.Port}");

    /// <summary>The file from which a connection string has added to <see cref="TrustedAuthorities"/>.</summary>
    internal PemFile? CaFile { get; set; }

    /// <summary>The files from which a connection string has set <see cref="ClientCertificate"/>.</summary>
    internal PemFile? CertificateFile { get; set; }

    /// <summary>Complete TLS settings, which replace <see cref="ClientCertificate"/> and <see cref="TrustedAuthorities"/>.</summary>
    internal SslClientAuthenticationOptions? Tls { get; init; }

    /// <summary>
    /// Whether a call fails immediately if the server is unavailable, or has authentication disabled although a user is set. This suits a command that reports
    /// the cause to its user. A rejected token is still renewed.
    /// </summary>
    internal bool FailsFast { get; init; }

    /// <summary>
    /// Applies a connection string, such as <c>http://localhost:2379</c> or <c>Endpoints=https://a:2379,https://b:2379;UserName=app;Password=secret;CaFile=ca.pem</c>.
    /// <c>Secret</c>, <c>SecretFile</c>, <c>TokenFile</c>, <c>CertificateFile</c>, <c>KeyFile</c> and the timeouts,
    /// in seconds, can be set too.
    /// </summary>
    /// <exception cref="ArgumentException">The connection string is invalid.</exception>
    public void UseConnectionString(string connectionString)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(connectionString);
        ClientSettings.Apply(this, connectionString);
    }

    /// <exception cref="ArgumentException">An option is missing or invalid. The message names it.</exception>
    internal void Validate()
    {
        if (Endpoints.Count == 0)
        {
            throw new ArgumentException($"{nameof(Endpoints)} is empty: add a server's address, such as http://localhost:2379.");
        }

        foreach (var endpoint in Endpoints)
        {
            if (!Uri.TryCreate(endpoint, UriKind.Absolute, out var address) || (address.Scheme != Uri.UriSchemeHttp && address.Scheme != Uri.UriSchemeHttps))
            {
                throw new ArgumentException($"{nameof(Endpoints)} contains the invalid address '{endpoint}': use http://HOST:PORT or https://HOST:PORT.");
            }
        }

        if ((UserName is null) != (Password is null))
        {
            throw new ArgumentException($"{nameof(UserName)} and {nameof(Password)} must be set together, but one of them is missing.");
        }

        if (((object?[])[UserName, TokenProvider, TokenFile]).Count(static credential => credential is not null) > 1)
        {
            throw new ArgumentException($"Set only one of {nameof(UserName)}, {nameof(TokenProvider)} and {nameof(TokenFile)}.");
        }

        if (Secret is not null && HasCertificates)
        {
            throw new ArgumentException($"{nameof(Secret)} replaces the client's certificate and its CAs: set only one of the two kinds.");
        }

        ValidateCallTimeout(CallTimeout);
        ValidateOptionalTime(nameof(ConnectTimeout), ConnectTimeout, TimeSpan.FromMilliseconds(1));
        ValidateOptionalTime(nameof(KeepAlivePingDelay), KeepAlivePingDelay, TimeSpan.FromSeconds(1));
        ValidateOptionalTime(nameof(KeepAlivePingTimeout), KeepAlivePingTimeout, TimeSpan.FromSeconds(1));

        static void ValidateOptionalTime(string name, TimeSpan time, TimeSpan shortest)
        {
            if (time < shortest && time != Timeout.InfiniteTimeSpan)
            {
                throw new ArgumentOutOfRangeException(name, $"{name} is {time}: it must be at least {shortest}, or infinite.");
            }
        }
    }

    /// <summary>Checks the call timeout of any transport.</summary>
    /// <exception cref="ArgumentException">The timeout is out of range.</exception>
    internal static void ValidateCallTimeout(TimeSpan timeout)
    {
        if (timeout <= TimeSpan.Zero || timeout > MaxTimeout)
        {
            throw new ArgumentException($"{nameof(CallTimeout)} is {timeout}: it must be greater than zero and at most {MaxTimeout}.");
        }
    }
}
