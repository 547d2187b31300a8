using Granary.Orleans.Clustering;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Moving;

/// <summary>Finds the other silos that may be saving state, by reading the membership tables.</summary>
internal sealed class ServingSilos(
    OldProviders old, ILocalSiloDetails local, IOptions<ClusterMembershipOptions> options, IServiceProvider services)
{
    private readonly TimeSpan _heartbeatTimeout = options.Value.IAmAliveTablePublishTimeout * options.Value.NumMissedTableIAmAliveLimit;
    private bool _isOldTableReady;

    public Task<List<SiloAddress>> InGranary(CancellationToken cancellationToken) =>
        Read(ActivatorUtilities.CreateInstance<GranaryMembershipTable>(services), cancellationToken);

    /// <summary>Returns none if the old clustering provider is not registered.</summary>
    public async Task<List<SiloAddress>> InOldTable(CancellationToken cancellationToken) =>
        await OldTable(cancellationToken) is { } table ? await Read(table, cancellationToken) : [];

    /// <summary>Returns the addresses of all rows, also of stopped silos; null if the old clustering provider is not registered.</summary>
    public async Task<string[]?> EverInOldTable(CancellationToken cancellationToken)
    {
        var rows = await OldTable(cancellationToken) is { } table ? (await table.ReadAllAsync(cancellationToken)).Members : null;
        return rows?.Select(static row => row.Item1.SiloAddress.ToParsableString()).Order(StringComparer.Ordinal).ToArray();
    }

    /// <summary>Whether an old silo has started after the first in Granary's table. It compares the clocks of different machines.</summary>
    public async Task<bool> HasOldOneStartedLater(IEnumerable<string> ignored, CancellationToken cancellationToken)
    {
        var own = await ActivatorUtilities.CreateInstance<GranaryMembershipTable>(services).ReadAllAsync(cancellationToken);
        var first = own.Members.Min(static row => (DateTime?)row.Item1.StartTime);
        var others = await OldTable(cancellationToken) is { } table ? (await table.ReadAllAsync(cancellationToken)).Members : [];
        return others.Any(row => row.Item1.StartTime > first && !ignored.Contains(row.Item1.SiloAddress.ToParsableString()));
    }

    public void Refuse(List<SiloAddress> serving)
    {
        if (serving.Count > 0)
        {
            throw new OrleansConfigurationException(
                $"Old and new silos must not serve together, but these are running: {string.Join(", ", serving)}. Stop them all, and " +
                $"then start this one. A killed silo counts as running for {_heartbeatTimeout.TotalSeconds:F0} seconds.");
        }
    }

    private async Task<IMembershipTable?> OldTable(CancellationToken cancellationToken)
    {
        // Orleans initializes the table that the silo uses.
        if (old.Membership is { } table && !_isOldTableReady && table != services.GetRequiredService<IMembershipTable>())
        {
            await table.InitializeMembershipTableAsync(tryInitTableVersion: false, cancellationToken);
            _isOldTableReady = true;
        }

        return old.Membership;
    }

    private async Task<List<SiloAddress>> Read(IMembershipTable table, CancellationToken cancellationToken)
    {
        var rows = (await table.ReadAllAsync(cancellationToken)).Members.Select(static member => member.Item1);
        return [.. rows.Where(IsServing).Select(static row => row.SiloAddress)];
    }

    // A silo with this one's endpoint has exited.
    private bool IsServing(MembershipEntry row) =>
        row.Status is SiloStatus.Active or SiloStatus.ShuttingDown or SiloStatus.Stopping
        && !row.SiloAddress.Endpoint.Equals(local.SiloAddress.Endpoint)
        && DateTime.UtcNow - (row.IAmAliveTime > row.StartTime ? row.IAmAliveTime : row.StartTime) < _heartbeatTimeout;
}
