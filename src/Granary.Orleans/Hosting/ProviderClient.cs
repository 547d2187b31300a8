using Granary.Aspire;
using Granary.Client;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Granary.Orleans;

/// <summary>
/// Selects the one client that all providers of <see cref="ProviderBuilders"/> share. The application's own options come first, in whichever order they are
/// registered. Next is the keyed client that <c>ServiceKey</c> names, and last the connection string of that name. Aspire sets <c>ServiceKey</c> to the name
/// of the resource.
/// </summary>
internal sealed class ProviderClient
{
    private const string DefaultConnectionName = "granary";

    private static readonly string[] ConnectionSettings = ["ConnectionString", "ConnectionName"];

    // The first ServiceKey setting of any provider. It applies to the providers that have none, too.
    private IConfigurationSection? _serviceKey;
    private bool _isWithdrawn;

    /// <summary>Registers the client for the provider that a section configures.</summary>
    /// <exception cref="InvalidOperationException">The section asks for a client of its own.</exception>
    public static void Add(IServiceCollection services, IConfigurationSection section)
    {
        if (Array.Find(ConnectionSettings, name => section[name] is not null) is { } setting)
        {
            throw new InvalidOperationException(
                $"{section.Path}:{setting} is not supported, because all Granary providers share one client. Set ConnectionStrings:{DefaultConnectionName}.");
        }

        if (services.FirstOrDefault(static service => service.ServiceType == typeof(ProviderClient))?.ImplementationInstance is not ProviderClient client)
        {
            client = new ProviderClient();
            services.AddSingleton(client).TryAddSingleton(client.Create);
            services.AddOptions<GranaryClientOptions>().PostConfigure<IConfiguration, IServiceProviderIsKeyedService>(client.Complete);
            services.AddOptions<GranaryClientOptions>().PostConfigure<ILoggerFactory>(
                static (options, loggers) => options.LoggerFactory ??= loggers);
        }

        client.UseServiceKey(section.GetSection("ServiceKey"));
    }

    /// <summary>Leaves the choice of the client to the caller, unless a provider has named one.</summary>
    public static void WithdrawDefault(IServiceCollection services)
    {
        foreach (var service in services.Where(static service => service.ServiceType == typeof(IGranaryClient)).ToList())
        {
            if (service.ImplementationFactory?.Target is ProviderClient { _serviceKey: null } client)
            {
                client._isWithdrawn = services.Remove(service);
            }
        }
    }

    private void UseServiceKey(IConfigurationSection serviceKey)
    {
        if (string.IsNullOrEmpty(serviceKey.Value))
        {
            return;
        }

        _serviceKey ??= serviceKey;
        if (_serviceKey.Value != serviceKey.Value)
        {
            throw new InvalidOperationException(
                $"{serviceKey.Path} is {serviceKey.Value} and {_serviceKey.Path} is {_serviceKey.Value}, but all Granary providers share one client. Use one store for both.");
        }
    }

    private void Complete(GranaryClientOptions options, IConfiguration configuration, IServiceProviderIsKeyedService services)
    {
        var name = _serviceKey?.Value ?? DefaultConnectionName;
        var connectionString = ConnectionStrings.Of(configuration, name);
        if (options.Endpoints.Count > 0)
        {
            // Otherwise the silo would keep its data in another store than the one that it was given, without any sign.
            if (_serviceKey is not null && connectionString is not null && !SharesEndpoint(options, connectionString))
            {
                throw new InvalidOperationException(
                    $"{_serviceKey.Path} is {name}, but the Granary providers use the client of AddGranaryClient, which has other endpoints than ConnectionStrings:{name}. "
                    + "Register the client of the other store with a key.");
            }
        }
        else if (_serviceKey is null ? !_isWithdrawn : !services.IsKeyedService(typeof(IGranaryClient), name))
        {
            options.UseConnectionString(connectionString
                ?? throw new InvalidOperationException($"ProviderType={ProviderBuilders.Type} needs a server: set ConnectionStrings:{name}, or call AddGranaryClient."));
        }
    }

    // Complete leaves the endpoints empty only if there is a keyed client.
    private IGranaryClient Create(IServiceProvider services) => services.GetRequiredService<IOptions<GranaryClientOptions>>().Value is { Endpoints.Count: > 0 } options
        ? new GranaryClient(options)
        : services.GetRequiredKeyedService<IGranaryClient>(_serviceKey!.Value);

    private static bool SharesEndpoint(GranaryClientOptions options, string connectionString)
    {
        var named = new GranaryClientOptions();
        named.UseConnectionString(connectionString);
        return named.Endpoints.Intersect(options.Endpoints, StringComparer.OrdinalIgnoreCase).Any();
    }
}
