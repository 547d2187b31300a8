using System.Diagnostics;
using Granary.Api.Membership;
using Granary.Grains.Replication;
using Granary.Hosting.Engines;
using Granary.Hosting.Membership;
using Granary.Replication.Engines;
using Granary.Settings;

namespace Granary.Hosting.Stores;

/// <summary>Stops the default store, once no other member's application needs its vote to save state.</summary>
/// <remarks>
/// A member leaves immediately if a quorum of the others is still running. Each enters its phase before it asks, so two members that stop
/// concurrently cannot both count on the other. A member waits only for applications, which never wait for it, so there is no deadlock.
/// </remarks>
internal sealed partial class StoreDeparture(
    StoreHost store,
    ServerOptions options,
    LocalPhase phase,
    SiloTraitCache traits,
    ISiloStatusOracle silos,
    SiloFailure failure,
    ILogger<StoreDeparture> logger)
{
    // Signals that are sent together reach the members at different times.
    private static readonly TimeSpan SignalSkew = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan PollTimeout = TimeSpan.FromSeconds(2);

    // The store's own services get this long to stop, even if an application has used up the shutdown timeout.
    private static readonly TimeSpan StoreGrace = TimeSpan.FromSeconds(2);

    /// <summary>Whether this member can still take part in a write.</summary>
    public bool IsIntact => store.WriteFailure is null && !store.EngineFailed.IsCompleted && !failure.Failed.IsCompleted;

    /// <param name="shutdown">Canceled at the shutdown timeout.</param>
    public async Task Run(CancellationToken shutdown)
    {
        phase.Enter(MemberPhase.Leaving);
        List<Peer> abandoned = [];
        try
        {
            abandoned = await WaitForApplications(shutdown);
        }
        finally
        {
            using var deadline = new CancellationTokenSource();
            using var extension = shutdown.Register(() => deadline.CancelAfter(StoreGrace));
            await store.Stop(deadline.Token);
        }

        var isVoteReleased = IsIntact && await store.ReleaseVote();
        if (abandoned.Count > 0 && !isVoteReleased)
        {
            LogAbandoned(logger, NamesOf(abandoned));
        }
    }

    [LoggerMessage(1, LogLevel.Information, "Keeping the quorum until the application has stopped on {Members}.")]
    private static partial void LogWaiting(ILogger logger, string members);

    [LoggerMessage(
        2,
        LogLevel.Warning,
        "The application still runs on {Members}, and this stop may leave it without a quorum. It could then save no state until " +
        "another member starts. To stop a cluster, stop all members together, with the same shutdown timeout.")]
    private static partial void LogAbandoned(ILogger logger, string members);

    private static string NamesOf(List<Peer> peers) => string.Join(", ", peers.Select(static peer => peer.Member.Name));

    // Returns the members whose applications lose the quorum with this member's vote.
    private async Task<List<Peer>> WaitForApplications(CancellationToken shutdown)
    {
        var members = store.Services.GetRequiredService<IMembers>().LastKnown;
        var peers = IsIntact && !store.Storage!.Leadership.IsLearner ? await FindPeers(members) : [];

        // On PostgreSQL, any voter can be the leader alone.
        var quorum = options.Engine.QuorumOf(members.Count(static member => !member.IsLearner));
        var clock = Stopwatch.StartNew();
        var hasLogged = false;
        while (IsIntact && peers.Exists(static peer => peer.NeedsStore))
        {
            peers = [.. await Task.WhenAll(peers.Select(Poll))];
            var dependents = peers.FindAll(static peer => peer.NeedsStore);
            var remainingVotes = peers.Count(static peer => peer is { Phase: MemberPhase.Running, Member.IsLearner: false });
            if (dependents.Count == 0 || remainingVotes >= quorum)
            {
                return [];
            }

            var isAnyDraining = dependents.Exists(static peer => peer.Phase == MemberPhase.Draining);
            if (shutdown.IsCancellationRequested || (!isAnyDraining && clock.Elapsed > SignalSkew))
            {
                // A witness has no silo to ask, and usually keeps running.
                var witnesses = members.Count(static member => member is { Silo.Length: 0, Name.Length: > 0 });
                return isAnyDraining || remainingVotes + witnesses < quorum ? dependents : [];
            }

            if (isAnyDraining && !hasLogged)
            {
                var names = NamesOf(dependents);
                LogWaiting(logger, names);
                hasLogged = true;
            }

            await Task.Delay(PollInterval, CancellationToken.None);
        }

        return [];
    }

    private async Task<List<Peer>> FindPeers(IReadOnlyList<RegisteredMember> members)
    {
        using var timeout = new CancellationTokenSource(PollTimeout);
        List<Peer> peers = [];
        foreach (var member in members.Where(static member => member.Silo.Length > 0))
        {
            var silo = SiloAddress.FromParsableString(member.Silo);
            if (silo.Equals(silos.SiloAddress) || silos.GetApproximateSiloStatus(silo) is SiloStatus.None or SiloStatus.Dead)
            {
                continue;
            }

            // If the table cannot be read, the engine cannot commit an application's writes either.
            var reading = traits.Of(silo, timeout.Token).AsTask();
            await ((Task)reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            peers.Add(new Peer(member, reading.IsCompletedSuccessfully ? await reading : SiloTraits.None, MemberPhase.Running));
        }

        return peers;
    }

    private async Task<Peer> Poll(Peer peer)
    {
        if (peer.Phase is MemberPhase.Down or MemberPhase.Leaving)
        {
            return peer;
        }

        var replicas = store.Services.GetRequiredService<OtherReplicas>();
        var silo = peer.Member.Silo;
        if (!peer.Traits.HasFlag(SiloTraits.ReportsPhase))
        {
            return await replicas.Responds(silo, PollTimeout, CancellationToken.None) ? peer : peer with { Phase = MemberPhase.Down };
        }

        var start = Stopwatch.GetTimestamp();
        var current = await replicas.Invoke(silo, static (replica, _) => replica.Phase(), PollTimeout, CancellationToken.None);

        // A member that has exited refuses the connection. One that is silent while it stops may only be busy with its grains.
        var isSilent = current == MemberPhase.Down && Stopwatch.GetElapsedTime(start) >= 0.9 * PollTimeout;
        var status = silos.GetApproximateSiloStatus(SiloAddress.FromParsableString(silo));
        var isStopping = status == SiloStatus.ShuttingDown || (status == SiloStatus.Active && peer.Phase == MemberPhase.Draining);
        return peer with { Phase = isSilent && isStopping ? MemberPhase.Draining : current };
    }

    private sealed record Peer(RegisteredMember Member, SiloTraits Traits, MemberPhase Phase)
    {
        public bool NeedsStore =>
            (Traits & (SiloTraits.Application | SiloTraits.OuterApplication)) != 0 && Phase is MemberPhase.Running or MemberPhase.Draining;
    }
}
