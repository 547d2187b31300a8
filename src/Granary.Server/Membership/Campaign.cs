using Granary.Grains.Replication;
using Granary.Log.Engines.Postgres;
using Granary.Server.Configuration;
using Granary.Server.Hosting;
using Orleans.Runtime;

namespace Granary.Server.Membership;

/// <summary>
/// Makes this process a member of the cluster once its silo is there: it follows whoever leads, or leads. Clients' ports are opened behind it,
/// when there is a leader and this process has all that was written before; they are closed before it gives leadership up.
/// </summary>
internal sealed class Campaign(
    PostgresDatabase database, SharedLog log, MemberDirectory members, ReplicaComparison comparison, ILocalSiloDetails silo, SiloFailure failure, ServerOptions options, ILogger<Campaign> logger)
    : IHostedService
{
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(100);

    // Nobody is served meanwhile.
    private static readonly TimeSpan ComparisonPatience = TimeSpan.FromMinutes(1);

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        var address = silo.SiloAddress.ToParsableString();
        var process = $"{options.Name} ({Environment.MachineName}, process {Environment.ProcessId})";
        var directory = DataDirectory.Existing(options.EffectiveDataDirectory);
        var self = await Task.Run(
            () => database.WhenReachable(
                session =>
                {
                    // Checked again, because the silo may have taken a minute to join.
                    RemovedMember.Refuse(directory, options, PostgresMembers.Read(session, database));
                    var joined = PostgresMembers.Join(
                        session, database, new PostgresMember(0, options.Name, options.AdvertisedPeerUrls, options.AdvertiseClientUrls, address, process, IsLearner: false));
                    members.Refresh(session);
                    return joined;
                },
                logger,
                cancellationToken),
            cancellationToken);
        directory.MarkSharedLog(self.Id);
        log.Begin(new Candidate(self.Id, address, process));
        _ = GiveUpWithSilo();
        while (!log.IsServing)
        {
            if (log.Failure is { } failure)
            {
                throw new SettingsException(failure);
            }

            await log.Changed(log.Leader, cancellationToken).WaitAsync(LookInterval, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }

        if (options.InitialCorruptCheck && await comparison.Differing(ComparisonPatience, cancellationToken) is var (revision, differing) && differing.Contains(self.Id))
        {
            throw new SettingsException(
                $"{options.EffectiveDataDirectory} differs from the other members' replicas at revision {revision}: move that directory away and restart. The replica is then rebuilt from the database");
        }
    }

    // Also when the time for an orderly end is over: others wait for it.
    public Task StopAsync(CancellationToken cancellationToken) => GiveUp();

    private Task GiveUp() => Task.Factory.StartNew(log.Stop, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>The others have taken this silo for dead, and cannot reach what it leads: one of them is to lead while this process is yet to end.</summary>
    private async Task GiveUpWithSilo()
    {
        await failure.Failed;
        await GiveUp();
    }
}
