using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Security.Tls;
using Granary.Settings;

namespace Granary.Server.Commands;

/// <summary>A running etcd or Granary that a command calls through Granary.Client, which logs in and renews rejected tokens.</summary>
internal sealed class RemoteServer : IDisposable
{
    // Both are generous: a server under load is slow to respond, and keep-alive pings detect one that has failed.
    private static readonly TimeSpan CallTimeout = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(30);

    private RemoteServer(string address, GrpcCalls calls) => (Address, Calls) = (address, calls);

    public string Address { get; }

    /// <summary>The client's calls. They fail immediately if the server is unavailable; the command decides whether to wait for it.</summary>
    public GrpcCalls Calls { get; }

    /// <summary>Creates the client, which connects on the first call.</summary>
    /// <exception cref="SettingsException">The endpoint or a certificate is invalid.</exception>
    public static RemoteServer Open(EndpointOptions options, TimeSpan? callTimeout = null)
    {
        var uri = UrlOf(options.Endpoint);
        var address = uri.OriginalString;
        if (options.Secret is not null && (options.AuthorityFile ?? options.CertificateFile) is not null)
        {
            throw UsageErrors.Exception($"--{options.Prefix}secret-file replaces --{options.Prefix}cacert and --{options.Prefix}cert");
        }

        var client = new GranaryClientOptions
        {
            Endpoints = { address },
            Tls = uri.Scheme == "https" ? Tls(options, address) : null,
            Secret = options.Secret?.Text,
            TokenProvider = options.TokenProvider,
            FailsFast = true,
            CallTimeout = callTimeout ?? CallTimeout,
            ConnectTimeout = ConnectTimeout,
            KeepAlivePingDelay = TimeSpan.FromSeconds(30),
            KeepAlivePingTimeout = TimeSpan.FromSeconds(20),
        };
        if (options.User is { } user)
        {
            (client.UserName, client.Password) = (user, options.Password);
        }

        return new RemoteServer(address, new GrpcCalls(client, TimeProvider.System));
    }

    /// <exception cref="SettingsException">The text is not an endpoint.</exception>
    public static Uri UrlOf(string endpoint) =>
        Uri.TryCreate(endpoint.Contains("://", StringComparison.Ordinal) ? endpoint : $"http://{endpoint}", UriKind.Absolute, out var url)
        && url.Scheme is "http" or "https"
            ? url
            : throw new SettingsException($"\"{endpoint}\" is not an endpoint: write HOST:PORT, http://HOST:PORT or https://HOST:PORT");

    public void Dispose() => Calls.Dispose();

    private static SslClientAuthenticationOptions Tls(EndpointOptions options, string address)
    {
        var authorities = options.AuthorityFile is { } file ? CertificateFiles.ReadAll(file, $"{options.Prefix}cacert") : null;
        return new SslClientAuthenticationOptions
        {
            ClientCertificateContext = options.CertificateFile is { } certificate
                ? CertificateFiles.ReadWithChain(certificate, $"{options.Prefix}cert", options.KeyFile ?? certificate, $"{options.Prefix}key")
                : null,
            CertificateChainPolicy = ChainTrust.Policy(authorities),
            RemoteCertificateValidationCallback = (_, server, chain, errors) =>
                ChainTrust.AcceptsServer(server, chain, errors, authorities) ? true : throw Untrusted(options, address, chain, errors),
        };
    }

    private static SettingsException Untrusted(EndpointOptions options, string address, X509Chain? chain, SslPolicyErrors errors) => new(
        errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch)
            ? $"the certificate of {address} is not valid for that host: use a name that the certificate lists"
            : $"the certificate of {address} is not trusted ({string.Join(", ", chain?.ChainStatus.Select(static one => one.Status) ?? [])}): " +
                $"pass its CA with --{options.Prefix}cacert");
}
