using Granary.Client;
using Granary.Orleans.Server.Deployments;
using Granary.Orleans.Storage;
using Grpc.Core;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Server.Silos;

/// <summary>Gathers the evidence for an <see cref="EmptyStart"/> when a service starts in a store for the first time.</summary>
internal sealed class ServiceIdCheck(
    Deployment deployment, IGranaryClient client, IOptions<ClusterOptions> cluster, ILogger<ServiceIdCheck> logger)
    : ILifecycleParticipant<ISiloLifecycle>
{
    private const int MaxNamedServices = 10;

    // Every start records the number of the service's queues, so a service without any state is known too.
    private static readonly string[] OtherFolders = ["reminders", "queues"];

    private ulong _storeId;

    private string Own => cluster.Value.ServiceId;

    public static void AddTo(IServiceCollection services) => services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, ServiceIdCheck>();

    public void Participate(ISiloLifecycle lifecycle)
    {
        if (!deployment.IsTest)
        {
            StartStep.CheckServiceId.RunWithRetries(lifecycle, Check, logger);
        }
    }

    private async Task Check(CancellationToken cancellationToken)
    {
        if (await HasState(Own, cancellationToken))
        {
            return;
        }

        var start = new EmptyStart($"The service \"{Own}\"")
        {
            OtherServices = await FindServices(cancellationToken),
            UnusedDirectories = deployment.ReplacedDirectories(),
            Generation = $"{Own} {_storeId}",
        };
        if (deployment.RefusalOf(start) is { } refusal)
        {
            throw new OrleansConfigurationException($"Granary cannot start: {refusal}");
        }
    }

    private ValueTask<List<string>> FindServices(CancellationToken cancellationToken) => StoredServices
        .Ids(keys => FirstKeyIn(keys, cancellationToken))
        .Where(async (service, token) => service != Own && !deployment.AreNeighbors(Own, service) && await HasState(service, token))
        .Take(MaxNamedServices)
        .ToListAsync(cancellationToken);

    private async Task<bool> HasState(string service, CancellationToken cancellationToken)
    {
        var prefixes = OtherFolders.Select(folder => $"{OrleansKeys.Of(service)}{folder}/")
            .Prepend(OrleansKeys.Storage(service));
        var found = await Task.WhenAll(prefixes.Select(prefix => FirstKeyIn(KeyRange.Prefix(prefix), cancellationToken)));
        return Array.Exists(found, static key => key is not null);
    }

    // The instance's user may be limited to its own keys.
    private async Task<string?> FirstKeyIn(KeyRange keys, CancellationToken cancellationToken)
    {
        try
        {
            var read = await client.RangeAsync(keys, RangeOptions.FirstKey, cancellationToken);
            _storeId = read.ClusterId;
            return read.KeyValues is [var first] ? first.Key.ToString() : null;
        }
        catch (GranaryException denied) when (denied.StatusCode == StatusCode.PermissionDenied)
        {
            return null;
        }
    }
}
