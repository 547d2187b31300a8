using Granary.Api.Audit;
using Granary.Hosting.Data;
using Granary.Hosting.Membership;
using Granary.Mvcc.Auth;
using Granary.Security.Oidc;
using Granary.Security.Tls;
using Granary.Settings;
using Orleans.Configuration;

namespace Granary.Hosting.Startup;

/// <summary>Registers the audit log, the identity providers and the certificates of the client ports.</summary>
internal static class SecurityComposition
{
    /// <exception cref="SettingsException">A file cannot be used.</exception>
    public static void AddTo(IServiceCollection services, ServerOptions options, ILoggerFactory loggers)
    {
        if (options.AuditLog is { } audit)
        {
            services.AddSingleton(OpenAuditLog(audit));
        }

        if (options.Issuers.Count > 0)
        {
            var issuers = new TrustedIssuers(options.Issuers, loggers.CreateLogger<TrustedIssuers>());
            services.AddSingleton<IIdentityProviders>(issuers).AddHostedService(_ => issuers);
        }

        if (options.Tls.HasCertificate)
        {
            AddTls(services, options, loggers);
        }
    }

    /// <summary>Adds what may need a self-signed certificate. The data directory must be open, because it keeps those.</summary>
    public static void AddStoredCertificates(IServiceCollection services, ServerOptions options, ILoggerFactory loggers)
    {
        if (!options.Tls.HasCertificate)
        {
            AddTls(services, options, loggers);
        }

        if (SiloTls.Load(options.ListenOrleansUrl, options, loggers) is { } gateway)
        {
            services.Configure<SiloConnectionOptions>(new SiloTls(gateway, peers: null).SecureGateway);
        }
    }

    /// <summary>Adds the certificate if a listener needs one.</summary>
    public static void AddTls(IServiceCollection services, ServerOptions options, ILoggerFactory loggers)
    {
        if (options.AllListenUrls.Any(static url => url.IsSecure))
        {
            var tls = options.Tls.HasCertificate ? options.Tls : UseSelfSigned(options);
            services.AddSingleton(new ServerTls(tls, TimeProvider.System, loggers.CreateLogger<ServerTls>()));
        }
    }

    private static TlsOptions UseSelfSigned(ServerOptions options)
    {
        if (!options.HasDataDirectory)
        {
            throw new SettingsException(
                "--auto-tls keeps its certificate in the data directory, which --engine=memory does not have: " +
                "set --cert-file and --key-file");
        }

        return AutoCertificate.Use(options.Tls, DataDirectory.CertificatesIn(options.EffectiveDataDirectory), options.AllListenUrls);
    }

    private static AuditLog OpenAuditLog(string target)
    {
        try
        {
            return new AuditLog(target, TimeProvider.System);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"--audit-log: {target} cannot be written: {SystemErrors.OfFile(exception, target)}");
        }
    }
}
