using System.Globalization;
using Granary.Client;
using Granary.Orleans;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.GrainDirectory;
using Orleans.Hosting;
using Orleans.Providers;

[assembly: RegisterProvider(ProviderBuilders.Type, "Clustering", "Silo", typeof(ProviderBuilders.Clustering))]
[assembly: RegisterProvider(ProviderBuilders.Type, "Clustering", "Client", typeof(ProviderBuilders.Clustering))]
[assembly: RegisterProvider(ProviderBuilders.Type, "GrainStorage", "Silo", typeof(ProviderBuilders.GrainStorage))]
[assembly: RegisterProvider(ProviderBuilders.Type, "Reminders", "Silo", typeof(ProviderBuilders.Reminders))]
[assembly: RegisterProvider(ProviderBuilders.Type, "GrainDirectory", "Silo", typeof(ProviderBuilders.GrainDirectory))]
[assembly: RegisterProvider(ProviderBuilders.Type, "GrainStorage", "Client", typeof(ProviderBuilders.SiloOnly))]
[assembly: RegisterProvider(ProviderBuilders.Type, "Reminders", "Client", typeof(ProviderBuilders.SiloOnly))]
[assembly: RegisterProvider(ProviderBuilders.Type, "GrainDirectory", "Client", typeof(ProviderBuilders.SiloOnly))]

namespace Granary.Orleans;

/// <summary>The providers that Orleans creates for <c>ProviderType=Granary</c> in its configuration.</summary>
internal static class ProviderBuilders
{
    public const string Type = "Granary";

    private const string ConnectionName = "granary";

    private static readonly string[] ConnectionSettings = ["ConnectionString", "ConnectionName"];

    // All providers share one client. The application's own options come first, in whichever order they are registered.
    private static void AddClient(IServiceCollection services, IConfigurationSection section)
    {
        if (Array.Find(ConnectionSettings, name => section[name] is not null) is { } setting)
        {
            throw new InvalidOperationException($"{section.Path}:{setting} is not supported, because all Granary providers share one client. Set ConnectionStrings:{ConnectionName}.");
        }

        services.AddGranaryClient(static _ => { }).AddOptions<GranaryClientOptions>().PostConfigure<IConfiguration>(static (options, configuration) =>
        {
            if (options.Endpoints.Count == 0)
            {
                options.UseConnectionString(configuration.GetConnectionString(ConnectionName)
                    ?? throw new InvalidOperationException($"ProviderType={Type} needs a server: set ConnectionStrings:{ConnectionName}, or call AddGranaryClient."));
            }
        });
    }

    internal sealed class Clustering : IProviderBuilder<ISiloBuilder>, IProviderBuilder<IClientBuilder>
    {
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) => AddClient(builder.UseGranaryClustering().Services, configurationSection);

        public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection) => AddClient(builder.UseGranaryClustering().Services, configurationSection);
    }

    internal sealed class GrainStorage : IProviderBuilder<ISiloBuilder>
    {
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
        {
            builder.AddGranaryGrainStorage(name!, options => options.PieceBytes = configurationSection[nameof(options.PieceBytes)] is not { } text ? options.PieceBytes
                : int.TryParse(text, CultureInfo.InvariantCulture, out var bytes) ? bytes
                : throw new InvalidOperationException($"{configurationSection.Path}:{nameof(options.PieceBytes)} must be a number of bytes."));
            AddClient(builder.Services, configurationSection);
        }
    }

    internal sealed class Reminders : IProviderBuilder<ISiloBuilder>
    {
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) => AddClient(builder.UseGranaryReminderService().Services, configurationSection);
    }

    internal sealed class GrainDirectory : IProviderBuilder<ISiloBuilder>
    {
        // Orleans calls the default storage "Default", but the default directory "default".
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
        {
            var isDefault = string.Equals(name, GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY, StringComparison.OrdinalIgnoreCase);
            AddClient((isDefault ? builder.UseGranaryGrainDirectoryAsDefault() : builder.AddGranaryGrainDirectory(name!)).Services, configurationSection);
        }
    }

    internal sealed class SiloOnly : IProviderBuilder<IClientBuilder>
    {
        public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection)
        {
            // A client has no use for these providers, but Orleans demands them if it shares the silos' configuration.
        }
    }
}
