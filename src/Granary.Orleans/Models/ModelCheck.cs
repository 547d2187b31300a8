using Granary.Client;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Models;

/// <summary>Refuses a silo that would lose or misread stored data, before it joins. Otherwise it records the silo's model.</summary>
internal sealed class ModelCheck(IOptions<ClusterMembershipOptions> membership, IServiceProvider services, ILogger<ModelCheck> logger)
    : ILifecycleParticipant<ISiloLifecycle>
{
    public static void AddTo(IServiceCollection services)
    {
        services.TryAddSingleton<ModelStore>();
        services.TryAddSingleton<RecordedStates>();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, ModelCheck>());
    }

    public void Participate(ISiloLifecycle lifecycle) =>
        StartStep.RecordModel.RunWithRetries(lifecycle, Run, logger, membership.Value.MaxJoinAttemptTime);

    private async Task Run(CancellationToken cancellationToken)
    {
        var store = services.GetRequiredService<ModelStore>();
        try
        {
            while (!await TryRecord(store, cancellationToken))
            {
                // Another silo has recorded its model, with which this one must be compared too.
            }
        }
        catch (GranaryException denied) when (denied.StatusCode == StatusCode.PermissionDenied)
        {
            throw new OrleansConfigurationException(
                $"The silo's user may not record the types of its states. Grant it reads and writes of the prefix {store.Prefix}.", denied);
        }
    }

    private async Task<bool> TryRecord(ModelStore store, CancellationToken cancellationToken)
    {
        var reading = Task.Run(() => store.Read(cancellationToken), cancellationToken);
        var silo = new SiloModel(services);
        var stored = await reading;
        var differences = ModelComparison.Run(silo.Continue(stored.History), stored.History);
        var data = ActivatorUtilities.CreateInstance<AffectedData>(services);
        if (await data.Filter(differences, cancellationToken) is [_, ..] harmful)
        {
            var later = await data.Filter(ModelComparison.RunAfterRenames(services, stored.History, harmful), cancellationToken);
            throw new OrleansConfigurationException(ModelComparison.Describe([.. harmful, .. later]));
        }

        if (!await store.TryAdd(stored, silo, differences, cancellationToken))
        {
            return false;
        }

        silo.ApplyNames();
        services.GetRequiredService<RecordedStates>().Use(stored.History);
        return true;
    }
}
