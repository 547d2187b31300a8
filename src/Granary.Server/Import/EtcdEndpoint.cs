using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Granary.Client.Connections;
using Granary.Hosting.Configuration;
using Granary.Hosting.Tls;
using Granary.Protos;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;

namespace Granary.Server.Import;

/// <summary>A connection to a running etcd or Granary, as a client that may have to show a certificate or a password.</summary>
internal sealed class EtcdEndpoint : IDisposable
{
    private readonly GrpcChannel _channel;

    private readonly Login? _login;

    private EtcdEndpoint(string address, GrpcChannel channel, CallInvoker invoker, Login? login)
    {
        _login = login;
        Address = address;
        _channel = channel;
        Kv = new KV.KVClient(invoker);
        Watch = new Watch.WatchClient(invoker);
        Lease = new Lease.LeaseClient(invoker);
        Auth = new Auth.AuthClient(invoker);
        Maintenance = new Maintenance.MaintenanceClient(invoker);
        Cluster = new Cluster.ClusterClient(invoker);
        Health = new Grpc.Health.V1.Health.HealthClient(invoker);
    }

    public string Address { get; }

    public KV.KVClient Kv { get; }

    public Watch.WatchClient Watch { get; }

    public Lease.LeaseClient Lease { get; }

    public Auth.AuthClient Auth { get; }

    public Maintenance.MaintenanceClient Maintenance { get; }

    public Cluster.ClusterClient Cluster { get; }

    public Grpc.Health.V1.Health.HealthClient Health { get; }

    /// <exception cref="SettingsException">The endpoint, or a certificate, cannot be used.</exception>
    /// <exception cref="RpcException">It cannot be reached, or does not know the user.</exception>
    public static async Task<EtcdEndpoint> Connect(EndpointOptions options, CancellationToken cancellationToken)
    {
        var address = options.Endpoint.Contains("://", StringComparison.Ordinal) ? options.Endpoint : "http://" + options.Endpoint;
        if (!Uri.TryCreate(address, UriKind.Absolute, out var uri) || uri.Scheme is not ("http" or "https"))
        {
            throw new SettingsException($"\"{options.Endpoint}\" is not an endpoint: write HOST:PORT, http://HOST:PORT or https://HOST:PORT");
        }

        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            EnableMultipleHttp2Connections = true,
            KeepAlivePingDelay = TimeSpan.FromSeconds(30),
            KeepAlivePingTimeout = TimeSpan.FromSeconds(20),
        };
        if (uri.Scheme == "https")
        {
            handler.SslOptions = Tls(options, address);
        }

        var channel = GrpcChannel.ForAddress(uri, new GrpcChannelOptions
        {
            HttpHandler = handler,
            DisposeHttpClient = true,
            MaxReceiveMessageSize = null,
            MaxSendMessageSize = null,
        });
        try
        {
            var invoker = channel.CreateCallInvoker();
            if (options.User is { } user)
            {
                var (name, password) = user.Split(':', 2) is [var n, var p] ? (n, p) : throw new SettingsException("a user is given as NAME:PASSWORD");
                var login = await Login.With(new Protos.Auth.AuthClient(invoker), name, password, cancellationToken);
                invoker = invoker.Intercept(metadata =>
                {
                    metadata.Add("token", login.Token);
                    return metadata;
                });
                return new EtcdEndpoint(address, channel, invoker, login);
            }

            return new EtcdEndpoint(address, channel, invoker, login: null);
        }
        catch
        {
            channel.Dispose();
            throw;
        }
    }

    /// <summary>Whether the error is transient: a retry may succeed, possibly with a new token.</summary>
    public static bool IsPassing(RpcException exception) =>
        exception.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Cancelled or StatusCode.Internal
        || exception.Status.Detail.EndsWith("invalid auth token", StringComparison.Ordinal)
        || exception.Status.Detail.EndsWith("revision of auth store is old", StringComparison.Ordinal);

    /// <summary>Gets a new token, if there is a user. A restarted server does not know the tokens that it issued before.</summary>
    public Task LogInAgain(CancellationToken cancellationToken) => _login?.Renew(cancellationToken) ?? Task.CompletedTask;

    public void Dispose()
    {
        _login?.Dispose();
        _channel.Dispose();
    }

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
