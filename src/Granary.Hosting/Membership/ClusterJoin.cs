using Granary.Api;
using Granary.Grains.Replication;
using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Granary.Replication.Transitions;
using Granary.Settings;
using Orleans.Runtime;

namespace Granary.Hosting.Membership;

/// <summary>
/// Joins the cluster, as a follower or as the leader, once the silo has started. The client ports open afterwards, when there is a leader and this member has
/// caught up with all earlier writes. They close before it relinquishes leadership.
/// </summary>
internal sealed class ClusterJoin(
    IClusterEngine engine, RoleLoop roles, MemberDirectory members, ReplicaComparison comparison, ILocalSiloDetails silo, SiloFailure failure, ServerOptions options, ILogger<ClusterJoin> logger)
    : IHostedService
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    // No clients are served during the comparison.
    private static readonly TimeSpan ComparisonTimeout = TimeSpan.FromMinutes(1);

    private readonly TaskCompletionSource _stopped = new();

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        var address = silo.SiloAddress.ToParsableString();
        var process = $"{options.Name} ({Environment.MachineName}, process {Environment.ProcessId})";
        var directory = DataDirectory.Existing(options.EffectiveDataDirectory);
        var self = await engine.WhenAvailable(() => Register(directory, address, process), logger, cancellationToken);
        if (directory.SharesLog)
        {
            directory.MarkSharedLog(self.Id);
        }

        roles.Start(new Candidate(self.Id, address, process));
        _ = ResignWhenSiloFails();
        await WaitUntilServing(cancellationToken);
        while (await engine.WhenAvailable(engine.Members.AwaitsVote, logger, cancellationToken))
        {
            await Task.Delay(PollInterval, cancellationToken);
            await WaitUntilServing(cancellationToken);
        }

        if (options.InitialCorruptCheck)
        {
            await CompareReplicas(directory, self.Id, cancellationToken);
        }
    }

    // Relinquish leadership even after the shutdown timeout, because other members are waiting for it.
    public Task StopAsync(CancellationToken cancellationToken)
    {
        _stopped.TrySetResult();
        return Resign();
    }

    private async Task<RegisteredMember> Register(DataDirectory directory, string address, string process)
    {
        // Checked again, because the silo may have taken a minute to join.
        RemovedMember.Refuse(directory, options, await engine.Members.List());
        var self = new RegisteredMember(
            0, options.Name, options.AdvertisedPeerUrls, options.AdvertiseClientUrls, address, process, IsLearner: false)
        {
            Release = ProductVersion.Granary,
            MaxVersion = ClusterVersion.Supported,
        };
        var joined = await engine.Members.Join(self);
        await members.Refresh();
        return joined;
    }

    private async Task WaitUntilServing(CancellationToken cancellationToken)
    {
        while (!roles.IsServing)
        {
            if (roles.Log.Failure is { } reason)
            {
                throw new SettingsException(reason);
            }

            // A failed log also cancels the start, so it is checked first.
            cancellationToken.ThrowIfCancellationRequested();
            var changed = roles.Leadership.Changed(roles.Leadership.Leader, cancellationToken);
            await changed.WaitAsync(PollInterval, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task CompareReplicas(DataDirectory directory, ulong self, CancellationToken cancellationToken)
    {
        var result = await comparison.Differing(ComparisonTimeout, cancellationToken);
        if (result is var (revision, differing) && differing.Contains(self))
        {
            throw new SettingsException(
                $"{directory.Store} differs from the other members' replicas at revision {revision}: " +
                "move that directory away and restart. The replica is then rebuilt");
        }
    }

    private Task Resign() => OwnThread.Run(roles.Stop);

    /// <summary>
    /// Relinquishes leadership when the silo is declared dead. The others can no longer reach it, and one must take over before this process exits.
    /// </summary>
    private async Task ResignWhenSiloFails()
    {
        // The silo outlives a named store, and must not keep it in memory.
        if (await Task.WhenAny(failure.Failed, _stopped.Task) == failure.Failed)
        {
            await Resign();
        }
    }
}
