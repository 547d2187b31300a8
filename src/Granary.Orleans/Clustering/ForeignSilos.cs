using Granary.Client;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>Keeps a starting silo from joining silos whose state is in another store.</summary>
/// <remarks>
/// <para>
/// A restored backup or a copied disk has the original's membership table. A silo that trusted it would join the original's silos, take
/// grains from them, and save those to the copy. So before Orleans reads the table, the silo writes its <see cref="SiloOrigin"/>, and asks
/// each listed silo whether it can read that. It marks a silo as dead, in its own store only, if:
/// </para>
/// <list type="bullet">
/// <item>that silo cannot read it;</item>
/// <item>that silo does not respond, and has started in a store with another ID, so a restore need not wait for Orleans' probes;</item>
/// <item>that silo's release wrote no origin, and the instances with a replica were all members of another store.</item>
/// </list>
/// </remarks>
internal sealed partial class ForeignSilos(
    IGranaryClient client,
    IMembershipTable table,
    ILocalSiloDetails local,
    StoreFaultLog faults,
    IOptions<ClusterOptions> cluster,
    IOptions<ClusterMembershipOptions> membership,
    IServiceProvider services,
    ILogger<ForeignSilos> logger) : ILifecycleParticipant<ISiloLifecycle>
{
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(3);

    // An origin without a row may be that of a silo that is still starting.
    private static readonly TimeSpan OriginRetention = TimeSpan.FromDays(1);

    private readonly MembershipKeys _keys = new(cluster.Value.ClusterId);

    public static void AddTo(IServiceCollection services)
    {
        if (!services.Any(static service => service.ServiceType == typeof(SameStoreService.Client)))
        {
            services.AddGrainService<SameStoreService>().AddSingleton<SameStoreService.Client>();
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, ForeignSilos>();
        }
    }

    public void Participate(ISiloLifecycle observer)
    {
        // A clustering provider that was registered later replaces the table.
        if (table is GranaryMembershipTable)
        {
            // By this stage the silo can send messages, and has not yet learned of any other silo.
            observer.Subscribe(nameof(ForeignSilos), ServiceLifecycleStage.RuntimeStorageServices, token =>
                StartRetries.Run(() => RetireAll(token), MayPass, membership.Value.MaxJoinAttemptTime, logger, token));
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "This store is a copy, or was restored. Its membership table lists silos of the original, which this silo does not join: {Silos}")]
    private static partial void LogForeign(ILogger logger, List<SiloAddress> silos);

    private static bool MayPass(GranaryException failure) =>
        StartRetries.IsOutage(failure) || failure.StatusCode == StatusCode.ResourceExhausted;

    private async Task<bool> RetireAll(CancellationToken cancellationToken)
    {
        var read = await client.RangeAsync(_keys.All, cancellationToken: cancellationToken);
        var own = SiloOrigin.Now(read.ClusterId);
        await faults.Observe(client.PutAsync(_keys.Origin(local.SiloAddress), own.Encode(), cancellationToken: cancellationToken));

        var listed = new ListedSilos(_keys, read.KeyValues);
        var checks = listed.Live.Where(listed.Origins.ContainsKey).ToDictionary(
            static silo => silo, silo => UsesThisStore(silo, isExpected: listed.Origins[silo].Store == own.Store, cancellationToken));
        List<SiloAddress> foreign = [];
        foreach (var (silo, usesThisStore) in checks)
        {
            if (!await usesThisStore)
            {
                foreign.Add(silo);
            }
        }

        if (foreign.Count == checks.Count && await AreOfOtherMembers(listed, cancellationToken))
        {
            foreign = [.. listed.Live];
        }

        if (foreign.Count > 0)
        {
            LogForeign(logger, foreign);
        }

        foreach (var silo in foreign)
        {
            await table.Retire(silo, local.SiloAddress, cancellationToken);
        }

        foreach (var silo in listed.OriginsWithoutRow(own.StartTime - OriginRetention))
        {
            await client.DeleteAsync(_keys.Origin(silo), cancellationToken: cancellationToken);
        }

        return true;
    }

    // A silo that responds has the last word: it may have been moved to this store while it ran.
    private async Task<bool> UsesThisStore(SiloAddress silo, bool isExpected, CancellationToken cancellationToken)
    {
        if (silo.Endpoint.Equals(local.SiloAddress.Endpoint))
        {
            return isExpected;
        }

        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(ResponseTimeout);
        var asking = services.GetRequiredService<SameStoreService.Client>().Of(silo).HasOriginOf(local.SiloAddress, timeout.Token);
        asking.Ignore();
        await ((Task)asking.WaitAsync(timeout.Token)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        return asking.IsCompletedSuccessfully ? await asking : isExpected;
    }

    private async Task<bool> AreOfOtherMembers(ListedSilos listed, CancellationToken cancellationToken)
    {
        if (listed.MembersOfLive.Count == 0 || listed.Live.All(listed.Origins.ContainsKey))
        {
            return false;
        }

        var members = await client.Administration.ListMembersAsync(cancellationToken: cancellationToken);
        return !members.Any(member => listed.MembersOfLive.Contains(member.Id));
    }
}
