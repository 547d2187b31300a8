using Granary.Client;
using Granary.Client.Connections;
using Granary.Orleans.Clustering;
using Granary.Protos.Admin;
using Grpc.Core;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Server.Deployments;

/// <summary>Keeps an instance from serving while its store ignores a setting that protects data.</summary>
/// <remarks>
/// An instance without a disk may have the settings of the application's replicas. The store reports whether it has a backup. For the other
/// settings, a replica's silo is the evidence. That may start later, so they fail the health check instead of the start.
/// </remarks>
internal sealed class IgnoredProtection(
    Deployment deployment,
    IConfiguration configuration,
    IGranaryClient client,
    IMembershipTable table,
    IOptions<ClusterOptions> cluster,
    ILogger<IgnoredProtection> logger) : ILifecycleParticipant<ISiloLifecycle>, IHealthCheck
{
    private const string CheckName = "granary-settings";
    private const string BackupUrl = "backup-url";

    private static readonly string[] DataFlags =
    [
        BackupUrl, "backup-key-file", "restore-to", "audit-log", "auto-compaction-retention", "auto-defrag-interval", "hold-upgrade",
        "postgres",
    ];

    private readonly Dictionary<string, string> _ignored =
        deployment is { Server: null, IsTest: false } ? SettingsSection.KeysByFlag(configuration) : [];

    private volatile bool _hasReplicas;

    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<IgnoredProtection>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static all => all.GetRequiredService<IgnoredProtection>());
        services.AddHealthChecks().AddCheck<IgnoredProtection>(CheckName);
    }

    /// <summary>Refuses a variable of the <c>granary</c> program that protects data, unless the section has that setting too.</summary>
    /// <exception cref="OrleansConfigurationException">There is such a variable.</exception>
    public static void RefuseVariables(IConfiguration configuration, Dictionary<string, string> flags)
    {
        foreach (var variable in SettingsSection.ServerVariables(configuration))
        {
            var flag = variable.Split('_', 2)[1].ToLowerInvariant().Replace('_', '-');
            if (DataFlags.Contains(flag) && !flags.ContainsKey(flag) && SettingsSection.IsOn(configuration[variable]))
            {
                throw new OrleansConfigurationException(
                    $"Granary cannot start: an application's store does not read {variable}. " +
                    $"Set {SettingsSection.WithKeys($"--{flag}")}, or remove the variable.");
            }
        }
    }

    public void Participate(ISiloLifecycle lifecycle)
    {
        if (_ignored.TryGetValue(BackupUrl, out var key))
        {
            StartStep.RequireBackup.RunWithRetries(lifecycle, token => RequireBackup(key, token), logger);
        }
    }

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        var keys = _ignored.Where(static one => IsUnverifiable(one.Key)).Select(static one => one.Value).ToList();
        if (keys.Count == 0 || await SharesSettings(cancellationToken))
        {
            return HealthCheckResult.Healthy();
        }

        return HealthCheckResult.Unhealthy(
            $"No instance of this application has a replica, so nothing applies {string.Join(", ", keys)}. Set them as flags of the " +
            "store that the connection string names, and remove them here.");
    }

    private static bool IsUnverifiable(string flag) =>
        flag != BackupUrl && (DataFlags.Contains(flag) || UnusedTls.FlagNames.Contains(flag));

    private async Task<bool> SharesSettings(CancellationToken cancellationToken)
    {
        // Only Granary's clustering records the replicas.
        if (_hasReplicas || _ignored.ContainsKey("initial-cluster") || table is not GranaryMembershipTable)
        {
            return true;
        }

        var keys = new MembershipKeys(cluster.Value.ClusterId).Members;
        var members = await client.RangeAsync(keys, RangeOptions.FirstKey, cancellationToken);
        return _hasReplicas = members.KeyValues.Count > 0;
    }

    private async Task<bool> RequireBackup(string key, CancellationToken cancellationToken)
    {
        if (!await HasBackup(cancellationToken))
        {
            throw new OrleansConfigurationException(
                $"Granary cannot start: {key} is set, but the store that this instance connects to has no backup, and only that can make " +
                $"one. Give it --backup-url, or deploy {key} to the instances with a replica first. Otherwise remove the setting.");
        }

        return true;
    }

    private async Task<bool> HasBackup(CancellationToken cancellationToken)
    {
        try
        {
            return (await client.Txn().Calls.Invoke(KeyspaceMethods.BackupStatus, new BackupStatusRequest(), cancellationToken)).Enabled;
        }
        catch (GranaryException etcd) when (etcd.StatusCode == StatusCode.Unimplemented)
        {
            return false;
        }
    }
}
