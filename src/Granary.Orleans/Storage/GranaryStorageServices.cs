using Granary.Grains.Serialization;
using Granary.Orleans.Activations;
using Granary.Orleans.Models;
using Granary.Orleans.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Storage;

namespace Granary.Orleans.Storage;

/// <summary>Registers what goes with a <see cref="GranaryGrainStorage"/> of one name, also during a move.</summary>
internal static class GranaryStorageServices
{
    public static void AddTo(IServiceCollection services, string name, Action<GranaryGrainStorageOptions>? configure)
    {
        ProtobufCodec.AddTo(services.AllowClientExceptions());
        services.AddOptions<GranaryGrainStorageOptions>(name)
            .Configure(configure ?? (static _ => { }))
            .Validate(static one => one.PieceBytes > 0, $"{nameof(GranaryGrainStorageOptions.PieceBytes)} must be greater than 0.");
        AddOptions(services);
        services.TryAddSingleton<StoreFaultLog>();
        RecoveryWatch.AddTo(services);
        UnitsOfWork.AddTo(services);
        services.TryAddSingleton<StoredStates>();
        ModelCheck.AddTo(services);
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IConfigurationValidator, StateTypeCheck>());
    }

    /// <summary>Gives the options of each name their default serializer.</summary>
    public static void AddOptions(IServiceCollection services)
    {
        DefaultStateSerializer.AddTo(services);
        services.TryAddEnumerable(ServiceDescriptor.Transient<
            IPostConfigureOptions<GranaryGrainStorageOptions>,
            DefaultStorageProviderSerializerOptionsConfigurator<GranaryGrainStorageOptions>>());
    }
}
