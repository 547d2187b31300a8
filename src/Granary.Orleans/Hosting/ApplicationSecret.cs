using System.Security.Authentication;
using Granary.Client;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Connections.Security;

namespace Granary.Orleans;

/// <summary>Secures the connections of a silo or an Orleans client, also those to the store, with <c>Granary:Secret</c>.</summary>
/// <param name="secret">Null if the application has none.</param>
internal sealed class ApplicationSecret(ClusterSecret? secret)
{
    public const string Setting = "Granary:Secret";
    public const string FileSetting = "Granary:SecretFile";

    public string? Text => secret?.Text;

    /// <summary>Adds the secret of the configuration, for the providers' client and for Orleans' connections.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (services.Any(static service => service.ServiceType == typeof(ApplicationSecret)))
        {
            return;
        }

        services.AddSingleton(Read);
        services.AddOptions<GranaryClientOptions>().Configure<IServiceProvider>(
            static (client, provider) => client.ApplicationSecret = new(() => provider.GetRequiredService<ApplicationSecret>().Text));

        // After the application's own middleware, so that its TLS has run by then.
        services.PostConfigure<SiloConnectionOptions>(static silo =>
        {
            silo.ConfigureSiloInboundConnection(static builder => Secure(builder, isInbound: true));
            silo.ConfigureGatewayInboundConnection(static builder => Secure(builder, isInbound: true));
            silo.ConfigureSiloOutboundConnection(static builder => Secure(builder, isInbound: false));
        });
        services.PostConfigure<ClientConnectionOptions>(
            static client => client.ConfigureConnection(static builder => Secure(builder, isInbound: false)));
    }

    /// <exception cref="OrleansConfigurationException">The secret cannot be used.</exception>
    public static ApplicationSecret Read(IServiceProvider services)
    {
        var configuration = services.GetService<IConfiguration>();
        var section = configuration?.GetSection(Setting);

        // A value from a later source, such as a variable, replaces an array.
        var text = section?.Value is { Length: > 0 } own
            ? own
            : string.Join('\n', section?.GetChildren().Select(static one => one.Value) ?? []);
        var root = services.GetService<IHostEnvironment>()?.ContentRootPath ?? "";
        var file = configuration?[FileSetting] is { Length: > 0 } path ? Path.Combine(root, path.Trim()) : null;
        try
        {
            return new ApplicationSecret(ClientSettings.SecretOf(text.Length > 0 ? text : null, file, prefix: "Granary:"));
        }
        catch (ArgumentException exception)
        {
            throw new OrleansConfigurationException(exception.Message);
        }
    }

    private static void Secure(IConnectionBuilder builder, bool isInbound)
    {
        if (builder.ApplicationServices.GetRequiredService<ApplicationSecret>().CreateOptions() is not { } options)
        {
            return;
        }

        builder.Use(next =>
        {
            var tls = new ConnectionBuilder(builder.ApplicationServices);
            if (isInbound)
            {
                tls.UseServerTls(options);
            }
            else
            {
                tls.UseClientTls(options);
            }

            var secured = tls.Use(_ => next).Build();
            return connection => connection.Features.Get<ITlsConnectionFeature>() is null ? secured(connection) : next(connection);
        });
    }

    // The validation throws, because .NET reports a result of false without a reason.
    private TlsOptions? CreateOptions() => secret is null ? null : new TlsOptions
    {
        LocalCertificate = secret.Certificate,
        RemoteCertificateMode = RemoteCertificateMode.RequireCertificate,
        ClientCertificateMode = RemoteCertificateMode.RequireCertificate,
        OnAuthenticateAsClient = static (_, handshake) => handshake.TargetHost = "localhost",
        RemoteCertificateValidation = (certificate, _, _) =>
            secret.Error(certificate) is { } error
                ? throw new AuthenticationException($"{Setting} rejects the other side: {error}.")
                : true,
    };
}
