using Granary.Grains.Serialization;
using Granary.Orleans.Activations;
using Granary.Orleans.Changes;
using Granary.Orleans.Models;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans;

namespace Granary.Orleans.Registration;

/// <summary>Registers what goes with a <see cref="GranaryGrainStorage"/> of one name, also during a move.</summary>
internal static class GranaryStorageServices
{
    public static void AddTo(IServiceCollection services, string name, Action<GranaryGrainStorageOptions>? configure)
    {
        ProtobufCodec.AddTo(services.AllowClientExceptions());
        services.AddOptions<GranaryGrainStorageOptions>(name)
            .Configure(configure ?? (static _ => { }))
            .Validate(static one => one.PieceBytes > 0, $"{nameof(GranaryGrainStorageOptions.PieceBytes)} must be greater than 0.");
        DefaultStateSerializer.AddTo(services);
        services.TryAddSingleton<StoreFaultLog>();
        RecoveryWatch.AddTo(services);
        UnitsOfWork.AddTo(services);
        services.TryAddSingleton<StoredStates>();
        StateChanges.AddTo(services);
        ModelCheck.AddTo(services);
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IConfigurationValidator, StateTypeCheck>());
    }
}
