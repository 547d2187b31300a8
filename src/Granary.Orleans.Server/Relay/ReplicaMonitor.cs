using System.Net;
using Granary.Orleans.Server.Deployments;
using Granary.Orleans.Server.Stores;
using Granary.Replication;

namespace Granary.Orleans.Server.Relay;

/// <summary>Routes the application's calls through another instance while the replica of this process does not serve.</summary>
/// <remarks>
/// <para>
/// The calls travel between the application's silos, and not between the store's members. If those silos cannot reach each other either,
/// Orleans declares this one dead and moves its grains. So no fault of a replica or of the peer port leaves a grain without its store.
/// </para>
/// <para>
/// A replica serves if it completes a linearizable read in time. That covers a full or stalled disk, a lost leader and a restart. The route
/// changes only while another replica serves, so an election, a lost quorum or a starved process changes nothing. Both routes are
/// linearizable, so a wrong decision costs only time.
/// </para>
/// </remarks>
internal sealed partial class ReplicaMonitor(
    Deployment deployment,
    ApplicationStore store,
    IServiceProvider services,
    IHostApplicationLifetime lifetime,
    ILogger<ReplicaMonitor> logger) : SiloWorker
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    public static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(2);

    // After an election, the members resume within a heartbeat of each other.
    private static readonly TimeSpan ConfirmationTimeout = TimeSpan.FromMilliseconds(500);

    // Each change of the route restarts the watches, so the replica must serve steadily before the calls return.
    private const int ProbesBeforeReturn = 3;

    private Task _registering = Task.CompletedTask;
    private int _servedProbes;

    // These depend on the silo, which is created after its lifecycle's participants.
    private RelayClient Relay => field ??= services.GetRequiredService<RelayClient>();

    private RelayCandidates Candidates => field ??= services.GetRequiredService<RelayCandidates>();

    public override void Participate(ISiloLifecycle lifecycle)
    {
        if (deployment is { Server.HasDataDirectory: true, IsTestCluster: false })
        {
            StartStep.MonitorReplica.Run(lifecycle, Start);
            StartStep.EndRelaying.Run(lifecycle, start: null, Stop);
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "This instance's replica does not serve, so its calls go through the silo {Silo}. Check its disk and its peer port: {Reason}")]
    private static partial void LogRelaying(ILogger logger, IPEndPoint silo, string reason);

    [LoggerMessage(2, LogLevel.Information, "This instance's replica serves its calls again.")]
    private static partial void LogRecovered(ILogger logger);

    [LoggerMessage(3, LogLevel.Warning, "Neither this instance's replica nor another one serves: {Reason}")]
    private static partial void LogNoRelay(ILogger logger, string reason);

    private Task Start(CancellationToken cancellationToken)
    {
        store.Routes.ReviewWith(Review);
        return Begin(_ => Monitor());
    }

    private async Task Stop(CancellationToken cancellationToken)
    {
        await End(CancellationToken.None);

        // No review is running after this one, and none does anything.
        await store.Routes.Review();
        store.Routes.ReviewWith(null);
        if (!store.Routes.Current.IsLocal)
        {
            await store.Routes.Replace(new CallRoute());
        }
    }

    private async Task Monitor()
    {
        while (!Stopping.IsCancellationRequested)
        {
            await store.Routes.Review();
            await Task.Delay(Interval, CoarseClock.Instance, Stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task Review()
    {
        Stopping.ThrowIfCancellationRequested();
        var candidates = Candidates.List();
        var current = store.Routes.Current;
        var failure = await Diagnose(ProbeTimeout);
        _servedProbes = failure is null ? Math.Min(_servedProbes + 1, ProbesBeforeReturn) : 0;
        var staysLocal = failure is null && (current.IsLocal || _servedProbes == ProbesBeforeReturn);
        var relay = staysLocal || !Relay.IsRegistered ? null : await FindRelay(candidates, current.Silo);
        if (failure is not null && Relay.IsRegistered && candidates.Exists(candidate => candidate.Silo.Equals(current.Silo)))
        {
            // The relay may only be waiting for an election, and is then the first to serve again.
            relay ??= current.Silo;
        }

        if (Equals(relay, current.Silo) || (current.IsLocal && await Diagnose(ConfirmationTimeout) is null))
        {
            return;
        }

        Stopping.ThrowIfCancellationRequested();
        if (relay is not null)
        {
            LogRelaying(logger, relay.Endpoint, failure ?? "it has only just recovered");
        }
        else if (failure is null)
        {
            LogRecovered(logger);
        }
        else
        {
            LogNoRelay(logger, failure);
        }

        await store.Routes.Replace(relay is null ? new CallRoute() : new CallRoute(relay, Relay.Through(relay, store.Server!.CallTimeout)));
    }

    // Returns why the replica does not serve, or null.
    private async Task<string?> Diagnose(TimeSpan timeout)
    {
        using var use = store.Server!.TryUseNow();
        if (use is not { Run: var run })
        {
            return store.Server.Ended.IsCompleted ? (await store.Server.Ended)?.Message ?? "it has stopped" : "it is restarting";
        }

        // A single server has no other replica, but can grow.
        var failure = run.Members.Registry is null ? null : await run.Diagnose(timeout, Stopping);
        if (failure is null && !Relay.IsRegistered && _registering.IsCompleted)
        {
            // A failure is retried after the next probe.
            _registering = Relay.Register(run);
            _registering.Ignore();
        }

        return failure;
    }

    // All candidates are probed, because a probe also makes each take over this silo's subscriptions to keys.
    private async Task<SiloAddress?> FindRelay(List<(SiloAddress Silo, bool IsActive)> candidates, SiloAddress? current)
    {
        var isStopping = lifetime.ApplicationStopping.IsCancellationRequested;
        var probes = candidates
            .OrderBy(candidate => (!candidate.IsActive, !candidate.Silo.Equals(current), Random.Shared.Next()))
            .Select(candidate => (candidate.Silo, Serves: Relay.Probe(candidate.Silo, isStopping, Stopping)))
            .ToList();
        foreach (var (silo, serves) in probes)
        {
            if (await serves)
            {
                return silo;
            }
        }

        return null;
    }
}
