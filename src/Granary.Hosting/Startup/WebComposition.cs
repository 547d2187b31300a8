using System.Diagnostics.Metrics;
using Granary.Api.Audit;
using Granary.Api.Identity;
using Granary.Api.Membership;
using Granary.Api.Registration;
using Granary.Gateway;
using Granary.Gateway.PlainKeys;
using Granary.Grains.Identity;
using Granary.Hosting.Engines;
using Granary.Hosting.GrpcTransport;
using Granary.Hosting.Health;
using Granary.Hosting.Http;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Listening;
using Granary.Hosting.Logging;
using Granary.Hosting.Membership;
using Granary.Hosting.Metrics;
using Granary.Hosting.OrleansClients;
using Granary.Hosting.Stores;
using Granary.Hosting.Tracing;
using Granary.Mvcc.Auth;
using Granary.Security.Jwt;
using Granary.Security.Oidc;
using Granary.Security.Tls;
using Granary.Settings;
using Granary.Storage.Replicas;
using Granary.WebConsole;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting.Systemd;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Hosting.Startup;

/// <summary>Composes the web application: listeners, services and the HTTP handlers.</summary>
internal static class WebComposition
{
    /// <summary>Starts an application with logging, metrics and the listeners.</summary>
    public static WebApplicationBuilder CreateBuilder(ServerOptions options, IMeterFactory meters)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ApplicationName = "granary" });
        builder.Services.AddSingleton<IHostLifetime, NoLifetime>();
        var bound = new BoundUrls();
        builder.Services.AddSingleton(bound);
        builder.Services.AddSingleton<IBoundPorts>(bound);
        builder.Services.AddSingleton<TrafficCounter>();
        builder.Services.AddSingleton(new ConnectionLimit(options.MaxConnections, ConnectionLimit.MaxSilentConnections));
        LogOutput.Configure(builder.Logging, options.LogLevel, options.LogFormat);
        HandshakeAttempt.CaptureFailures(builder.Logging);
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => Listeners.Configure(kestrel, options));
        builder.Services.Configure<SocketTransportOptions>(Listeners.Configure);
        builder.Services.AddRoutingCore();
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = ServerContext.ShutdownTimeout);

        // Before the silo, so that measurements from its grains' activation are recorded.
        builder.Services.AddGranaryMetrics(meters);
        return builder;
    }

    /// <summary>Adds the certificate if a listener needs one. A self-signed one needs the open data directory.</summary>
    public static void AddTls(IServiceCollection services, ServerOptions options, Func<string> directory, ILoggerFactory loggers)
    {
        if (options.AllListenUrls.Any(static url => url.IsSecure))
        {
            var tls = options.Tls.HasCertificate ? options.Tls : AutoCertificate.Use(options.Tls, directory(), options.AllListenUrls);
            services.AddSingleton(new ServerTls(tls, TimeProvider.System, loggers.CreateLogger<ServerTls>()));
        }
    }

    /// <summary>All that needs no storage yet.</summary>
    public static WebApplicationBuilder Prepare(ServerContext server, EngineModule engine, PeerEndpoint? peer, GatewayPort? gateway)
    {
        var (options, isProgram) = (server.Options, server.IsProgram);
        var builder = CreateBuilder(options, server.Diagnostics.Meters);
        if (isProgram)
        {
            // Notifies systemd of readiness and shutdown. The configured log format is kept.
            builder.Services.AddSystemd();
            builder.Services.AddSingleton<ISystemdNotifier, RestartingNotifier>();
        }

        BackupService.AddTo(builder.Services, options);
        builder.UseOrleans(silo => silo.UseGranary(options, engine, peer, gateway));
        builder.Services.AddSingleton(server.Restart);
        builder.Services.AddSingleton(options);
        if (isProgram)
        {
            // This service forces garbage collections, a decision that an embedding application makes for itself.
            builder.Services.AddHostedService<MemoryReturn>();
        }

        if (options.EnableConsole)
        {
            builder.Services.AddGranaryConsole(new ConsoleOptions(options.ConsoleReadOnly, options.EnableGrpcGateway, options.EnableGrainDashboard, options.Name));
        }

        builder.Services.AddSingleton<HealthMetrics>();
        builder.Services.AddSingleton<HealthEndpoints>();
        builder.Services.AddSingleton<GatewayEndpoint>();
        builder.Services.AddSingleton<PlainKeysEndpoint>();
        builder.Services.AddGranaryApi(ApiSettings.Of(options));
        GrpcEndpoint.Register(builder.Services, ApiSettings.Of(options).MaxMessageBytes);
        builder.Services.AddGranaryTracing(options.Tracing);
        return builder;
    }

    /// <summary>Adds the audit log, the tokens and the certificates, once the data directory is open.</summary>
    public static void AddSecurity(IServiceCollection services, ServerContext server, EngineModule engine)
    {
        var (options, loggers) = (server.Options, server.Diagnostics.Loggers);
        if (options.AuditLog is { } audit)
        {
            services.AddSingleton(OpenAuditLog(audit));
        }

        var simple = new SimpleTokens(options.AuthTokenTtl, TimeProvider.System);
        ITokens tokens = options.Jwt is { } jwt ? new JwtTokens(jwt, TimeProvider.System, loggers.CreateLogger<JwtTokens>()) : simple;
        services.AddSingleton(tokens).AddSingleton<ISessions>(simple);
        if (options.Issuers.Count > 0)
        {
            var issuers = new TrustedIssuers(options.Issuers, loggers.CreateLogger<TrustedIssuers>());
            services.AddSingleton<IIdentityProviders>(issuers).AddHostedService(_ => issuers).AddSingleton<ExternalTokens>();
        }

        AddTls(services, options, engine.CertificateDirectory, loggers);
        if (SiloTls.Load(options.ListenOrleansUrl, options, loggers) is { } gateway)
        {
            services.Configure<SiloConnectionOptions>(new SiloTls(gateway, peers: null).SecureGateway);
        }
    }

    /// <summary>Builds the application, once the storage is open.</summary>
    public static async Task<WebApplication> Assemble(WebApplicationBuilder builder)
    {
        var app = builder.Build();

        // Building the silo takes longest, so the handlers are built concurrently with it.
        var silo = Task.Run(app.Services.GetRequiredService<Silo>);
        app.Run(Front(app).Serve);
        await silo;
        app.Services.BeginInstruments();
        return app;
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

    private static HttpDispatcher Front(WebApplication app)
    {
        var services = app.Services;
        var options = services.GetRequiredService<ServerOptions>();
        var replica = services.GetRequiredService<Replica>();
        var metrics = ((IApplicationBuilder)app).New();
        metrics.UseGranaryMetrics();

        // The console loads its files on first use.
        var handlers = new HttpHandlers(
            services.GetRequiredService<GrpcEndpoint>().Serve,
            metrics.Build(),
            options.EnableGrpcGateway ? services.GetRequiredService<GatewayEndpoint>().Serve : null,
            options.EnableGrpcGateway ? services.GetRequiredService<PlainKeysEndpoint>().Serve : null,
            options.EnableConsole ? http => services.GetRequiredService<ConsoleEndpoint>().Serve(http) : null);
        return new HttpDispatcher(handlers, services.GetRequiredService<HealthEndpoints>(), options, () => replica.State.Auth.IsEnabled, services.GetRequiredService<ILoggerFactory>().CreateLogger(HttpDispatcher.LogCategory));
    }
}
