using System.Globalization;
using Granary.Orleans;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.GrainDirectory;
using Orleans.Hosting;
using Orleans.Providers;
using Orleans.Storage;

[assembly: RegisterProvider(ProviderBuilders.Type, "Clustering", "Silo", typeof(ProviderBuilders.Clustering))]
[assembly: RegisterProvider(ProviderBuilders.Type, "Clustering", "Client", typeof(ProviderBuilders.Clustering))]
[assembly: RegisterProvider(ProviderBuilders.Type, "GrainStorage", "Silo", typeof(ProviderBuilders.GrainStorage))]
[assembly: RegisterProvider(ProviderBuilders.Type, "Reminders", "Silo", typeof(ProviderBuilders.Reminders))]
[assembly: RegisterProvider(ProviderBuilders.Type, "GrainDirectory", "Silo", typeof(ProviderBuilders.GrainDirectory))]
[assembly: RegisterProvider(ProviderBuilders.Type, "Streaming", "Silo", typeof(ProviderBuilders.Streaming))]
[assembly: RegisterProvider(ProviderBuilders.Type, "Streaming", "Client", typeof(ProviderBuilders.Streaming))]
[assembly: RegisterProvider(ProviderBuilders.Type, "GrainStorage", "Client", typeof(ProviderBuilders.SiloOnly))]
[assembly: RegisterProvider(ProviderBuilders.Type, "Reminders", "Client", typeof(ProviderBuilders.SiloOnly))]
[assembly: RegisterProvider(ProviderBuilders.Type, "GrainDirectory", "Client", typeof(ProviderBuilders.SiloOnly))]

namespace Granary.Orleans;

/// <summary>The providers that Orleans creates for <c>ProviderType=Granary</c> in its configuration.</summary>
internal static class ProviderBuilders
{
    public const string Type = "Granary";

    internal sealed class Clustering : IProviderBuilder<ISiloBuilder>, IProviderBuilder<IClientBuilder>
    {
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
            ProviderClient.Add(builder.UseGranaryClustering().Services, configurationSection);

        public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection) =>
            ProviderClient.Add(builder.UseGranaryClustering().Services, configurationSection);
    }

    internal sealed class GrainStorage : IProviderBuilder<ISiloBuilder>
    {
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
        {
            builder.AddGranaryGrainStorage(name!);
            builder.Services.AddOptions<GranaryGrainStorageOptions>(name)
                .Configure<IServiceProvider>((options, services) => Bind(configurationSection, options, services));
            ProviderClient.Add(builder.Services, configurationSection);
        }

        private static void Bind(IConfigurationSection section, GranaryGrainStorageOptions options, IServiceProvider services)
        {
            if (section[nameof(options.PieceBytes)] is { } text)
            {
                options.PieceBytes = int.TryParse(text, CultureInfo.InvariantCulture, out var bytes)
                    ? bytes
                    : throw new InvalidOperationException($"{section.Path}:{nameof(options.PieceBytes)} must be a number of bytes.");
            }

            if (section["SerializerKey"] is { Length: > 0 } key)
            {
                var serializer = services.GetKeyedService<IGrainStorageSerializer>(key) ?? throw new InvalidOperationException(
                    $"{section.Path}:SerializerKey is '{key}', but no {nameof(IGrainStorageSerializer)} has that key. " +
                    "Register one with AddKeyedSingleton, or remove the setting.");
                options.GrainStorageSerializer = serializer;
                options.FormerSerializer = services.GetService<IGrainStorageSerializer>();
            }
        }
    }

    internal sealed class Reminders : IProviderBuilder<ISiloBuilder>
    {
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
            ProviderClient.Add(builder.UseGranaryReminderService().Services, configurationSection);
    }

    internal sealed class GrainDirectory : IProviderBuilder<ISiloBuilder>
    {
        // Orleans calls the default storage "Default", but the default directory "default".
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
        {
            var isDefault = string.Equals(name, GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY, StringComparison.OrdinalIgnoreCase);
            ProviderClient.Add((isDefault ? builder.UseGranaryGrainDirectoryAsDefault() : builder.AddGranaryGrainDirectory(name!)).Services, configurationSection);
        }
    }

    internal sealed class Streaming : IProviderBuilder<ISiloBuilder>, IProviderBuilder<IClientBuilder>
    {
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
            ProviderClient.Add(builder.AddGranaryQueueStreams(name!, configurationSection.Bind).Services, configurationSection);

        public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection) =>
            ProviderClient.Add(builder.AddGranaryQueueStreams(name!, configurationSection.Bind).Services, configurationSection);
    }

    internal sealed class SiloOnly : IProviderBuilder<IClientBuilder>
    {
        public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection)
        {
            // A client has no use for these providers, but Orleans demands them if it shares the silos' configuration.
        }
    }
}
