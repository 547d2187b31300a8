using Granary.Client;
using Granary.Orleans.Server.Deployments;
using Granary.Orleans.Storage;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Server.Silos;

/// <summary>Notices that every grain would start empty, because the store's state belongs to another <c>ServiceId</c>.</summary>
/// <remarks>Several services may share a store, so that is only a warning, except for a replica that has moved from GranaryHost.</remarks>
internal sealed partial class ServiceIdCheck(
    Deployment deployment, IGranaryClient client, IOptions<ClusterOptions> cluster, ILogger<ServiceIdCheck> logger)
    : ILifecycleParticipant<ISiloLifecycle>
{
    private const string ServiceIdOfGranaryHost = "granary";
    private const string Root = "orleans/";

    // Each ClusterId that was ever used has a folder too.
    private const int MaxFolders = 200;

    private static readonly RangeOptions FirstKey = new() { Limit = 1, KeysOnly = true };

    private string Own => cluster.Value.ServiceId;

    public static void AddTo(IServiceCollection services) => services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, ServiceIdCheck>();

    public void Participate(ISiloLifecycle lifecycle)
    {
        if (deployment is { Server.HasDataDirectory: true, IsTestCluster: false } && Own == ClusterOptions.DefaultServiceId)
        {
            lifecycle.Subscribe(nameof(ServiceIdCheck), ServiceLifecycleStage.RuntimeInitialize, RefuseStateOfGranaryHost);
        }

        // By this stage the silo has waited for its store.
        lifecycle.Subscribe(nameof(ServiceIdCheck), ServiceLifecycleStage.RuntimeStorageServices, WarnOfOtherState);
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "Every grain starts empty, because the store has no state for the ServiceId \"{Own}\". It has state for \"{Others}\". " +
        "If that is this application's, set Orleans:ServiceId back to it.")]
    private static partial void LogOtherState(ILogger logger, string own, string others);

    [LoggerMessage(2, LogLevel.Debug, "Cannot check the store for the state of other services: {Reason}")]
    private static partial void LogUnchecked(ILogger logger, string reason);

    private async Task RefuseStateOfGranaryHost(CancellationToken cancellationToken)
    {
        if (await StartRetries.Run(IsHidden, static error => error.IsTransient, logger, cancellationToken))
        {
            throw new OrleansConfigurationException(
                $"The store has the grain state of GranaryHost. Set Orleans:ServiceId to \"{ServiceIdOfGranaryHost}\" to keep using it, " +
                $"or to another name than \"{Own}\" to start without it.");
        }

        async Task<bool> IsHidden() =>
            await HasGrainState(ServiceIdOfGranaryHost, cancellationToken) && !await HasGrainState(Own, cancellationToken);
    }

    private async Task WarnOfOtherState(CancellationToken cancellationToken)
    {
        try
        {
            if (!await HasState(Own, cancellationToken) && await FindServices(cancellationToken) is [_, ..] others)
            {
                LogOtherState(logger, Own, string.Join("\", \"", others));
            }
        }
        catch (GranaryException failure)
        {
            // The instance's user may be limited to its own keys.
            LogUnchecked(logger, failure.Message);
        }
    }

    private async Task<List<string>> FindServices(CancellationToken cancellationToken)
    {
        List<string> services = [];
        var rest = KeyRange.Prefix(Root);
        for (var i = 0; i < MaxFolders && await FirstKeyIn(rest, cancellationToken) is { } key; i++)
        {
            var folder = key[Root.Length..].Split('/')[0];
            var service = Uri.UnescapeDataString(folder);
            if (service != Own && await HasState(service, cancellationToken))
            {
                services.Add(service);
            }

            rest = KeyRange.Between(KeyRange.Prefix($"{Root}{folder}/").End, rest.End);
        }

        return services;
    }

    private async Task<bool> HasState(string service, CancellationToken cancellationToken) =>
        await HasGrainState(service, cancellationToken)
        || await FirstKeyIn(KeyRange.Prefix($"{Root}{Uri.EscapeDataString(service)}/reminders/"), cancellationToken) is not null;

    private async Task<bool> HasGrainState(string service, CancellationToken cancellationToken) =>
        await FirstKeyIn(KeyRange.Prefix(GranaryGrainStorage.PrefixOf(service)), cancellationToken) is not null;

    private async Task<string?> FirstKeyIn(KeyRange keys, CancellationToken cancellationToken) =>
        (await client.RangeAsync(keys, FirstKey, cancellationToken)).KeyValues is [var first] ? first.Key.ToString() : null;
}
