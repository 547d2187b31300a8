using Granary.Client;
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
/// each listed silo whether it can read that (<see cref="SiloInquiry"/>). It marks the others as dead, in its own store only.
/// </para>
/// <para>
/// A silo of an earlier release has no origin, and cannot respond. It is foreign if the instances with a replica were all members of
/// another store.
/// </para>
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
    // An origin without a row may be that of a silo that is still starting.
    private static readonly TimeSpan OriginRetention = TimeSpan.FromDays(1);

    private readonly MembershipKeys _keys = new(cluster.Value.ClusterId);

    public static void AddTo(IServiceCollection services)
    {
        if (!services.Any(static service => service.ImplementationType == typeof(ForeignSilos)))
        {
            SameStoreService.AddTo(services);
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, ForeignSilos>();
            ExitDetector.AddTo(services);
        }
    }

    public void Participate(ISiloLifecycle observer)
    {
        // A clustering provider that was registered later replaces the table.
        if (table is GranaryMembershipTable)
        {
            StartStep.RetireForeignSilos.RunWithRetries(observer, RetireAll, logger, membership.Value.MaxJoinAttemptTime);
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "This store is a copy, or was restored. Its membership table lists silos of the original, which this silo does not join: {Silos}")]
    private static partial void LogForeign(ILogger logger, List<SiloAddress> silos);

    private async Task RetireAll(CancellationToken cancellationToken)
    {
        var read = await client.RangeAsync(_keys.All, cancellationToken: cancellationToken);
        var own = SiloOrigin.Now(read.ClusterId) with { Application = SiloApplication.Of(cluster.Value.ServiceId, services) };
        await faults.Observe(client.PutAsync(_keys.Origin(local.SiloAddress), own.Encode(), cancellationToken: cancellationToken));

        var listed = new ListedSilos(_keys, read.KeyValues);
        var inquiry = ActivatorUtilities.CreateInstance<SiloInquiry>(services);
        var verdicts = await Task.WhenAll(listed.Live.Where(listed.Origins.ContainsKey).Select(Examine));
        var foreign = verdicts.Where(static one => one.Verdict == SiloVerdict.Foreign).Select(static one => one.Silo).ToList();
        var hasOwnSilo = verdicts.Any(static one => one.Verdict is SiloVerdict.SameStore or SiloVerdict.Unknown);
        if (!hasOwnSilo && await AreOfOtherMembers(listed, cancellationToken))
        {
            foreign = [.. listed.Live];
            foreach (var silo in foreign)
            {
                await table.Retire(silo, new SiloEvidence { HasStartedElsewhere = true }, local.SiloAddress, cancellationToken);
            }
        }

        if (foreign.Count > 0)
        {
            LogForeign(logger, foreign);
        }

        foreach (var silo in listed.OriginsWithoutRow(own.StartTime - OriginRetention))
        {
            await client.DeleteAsync(_keys.Origin(silo), cancellationToken: cancellationToken);
        }

        return;

        async Task<(SiloAddress Silo, SiloVerdict Verdict)> Examine(SiloAddress silo)
        {
            var origin = listed.Origins[silo];
            var known = new SiloEvidence
            {
                HasStartedElsewhere = origin.Store != own.Store,
                HasReplica = listed.SiloOfMember.ContainsValue(silo),
            };
            var evidence = await inquiry.Run(silo, known, cancellationToken);

            // Without delay, because other starting silos may be waiting for it.
            await table.Retire(silo, evidence, local.SiloAddress, cancellationToken);
            var verdict = SiloRetirement.Decide(evidence);
            if (verdict == SiloVerdict.SameStore && known.HasStartedElsewhere)
            {
                // It has been moved to this store while it ran. The next starting silo must not take it for a foreign one.
                var moved = origin with { Store = own.Store };
                await client.PutAsync(_keys.Origin(silo), moved.Encode(), cancellationToken: cancellationToken);
            }

            return (silo, verdict);
        }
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
