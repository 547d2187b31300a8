using Granary.Api.Identity;
using Granary.Api.Registration;
using Granary.Grains.Hosting;
using Granary.Grains.Identity;
using Granary.Grains.Maintenance;
using Granary.Hosting.Data;
using Granary.Hosting.Engines;
using Granary.Hosting.Erasure;
using Granary.Hosting.InProcess;
using Granary.Hosting.Lifetime;
using Granary.Mvcc.Auth;
using Granary.Security.Jwt;
using Granary.Settings;
using Granary.Streams.Registry;

namespace Granary.Hosting.Stores;

/// <summary>Registers the services of one store.</summary>
internal static class StoreComposition
{
    /// <summary>Hosted services start in this order.</summary>
    public static void AddTo(IServiceCollection services, ServerContext server, EngineModule engine, ServerStorage storage)
    {
        var options = server.Options;
        services.AddSingleton(options).AddSingleton(storage.TemporarySpace);
        var grains = GrainSettings.Of(options);
        var api = ApiSettings.Of(options);
        if (options is { Named: null, HasDataDirectory: true })
        {
            var isAdaptive = options.AutoCompactionMode == AutoCompactionMode.Adaptive;
            grains = grains with { DiskQuotaBytes = new DiskQuota(server.Disk, storage.Replica, isAdaptive, TimeProvider.System).Bytes };
            api = api with { MeasureDisk = server.Disk.Usage };
        }

        services.AddGranaryStore(grains, storage.Replica, storage.Log, storage.Leadership);
        services.AddSingleton(storage.LogErasure).AddSingleton<Defragmentation>();
        engine.AddStoreServices(services);
        services.AddGranaryApi(api);
        services.AddSingleton<InProcessAdapter>().AddSingleton<LocalReads>().AddSingleton<IStreamStore, StreamStore>();
        BackupService.AddTo(services, options, server.Diagnostics.Loggers);
        if (options.AutoDefragInterval > TimeSpan.Zero && options.Engine.SurvivesRestart())
        {
            services.AddHostedService(provider => ActivatorUtilities.CreateInstance<AutoDefragmentation>(provider, server.Disk));
        }
    }

    /// <exception cref="SettingsException">The keys for tokens cannot be used.</exception>
    public static void AddTokens(IServiceCollection services, ServerOptions options, ILoggerFactory loggers)
    {
        var simple = new SimpleTokens(options.AuthTokenTtl, TimeProvider.System);
        ITokens tokens = options.Jwt is { } jwt
            ? new JwtTokens(jwt, TimeProvider.System, loggers.CreateLogger<JwtTokens>(), options.Named?.Id)
            : simple;
        services.AddSingleton(tokens).AddSingleton<ISessions>(simple);
        if (options.Issuers.Count > 0)
        {
            services.AddSingleton<ExternalTokens>();
        }
    }
}
