using Granary.Api.Membership;
using Granary.Api.Routing;
using Granary.Grains.KeyRanges;
using Granary.Grains.Replication;
using Granary.Replication;
using Granary.Replication.Engines;
using Granary.Replication.Roles;

namespace Granary.Api.Usage;

/// <summary>
/// The storage quota that applies: the largest of the voters' quotas. The alarm stops the whole cluster, so one member with a smaller or a
/// forgotten setting must not raise it. A voter without a setting may ask for what the disks of a majority allow.
/// </summary>
/// <remarks>
/// A setting is fixed for the life of a process, so each silo is asked until it has responded once. While the disks count, each is asked
/// again every few seconds.
/// </remarks>
internal sealed partial class ClusterQuota(
    ApiOptions options, KeyRangeOptions own, IMembers members, LocalMember local, ILeadership leadership, OtherReplicas replicas,
    ILogger<ClusterQuota> logger) : BackgroundService
{
    private const int TicksPerDiskPoll = 5;

    // The free space changes all the time.
    private const double LoggedChange = 0.2;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();

    // By member ID. The quota of a member that is down still counts.
    private readonly Dictionary<ulong, (string Silo, VoterQuota Quota)> _reported = [];
    private Task _asking = Task.CompletedTask;

    /// <summary>The quota; negative for none. Null at a learner that knows the quota of no voter.</summary>
    public long? Bytes
    {
        get
        {
            var bytes = options.StoreQuota?.Invoke() ?? options.QuotaBackendBytes;
            List<VoterQuota> known = leadership.IsLearner ? [] : [new VoterQuota(bytes, own.DiskQuotaBytes(), own.IsQuotaFromDisk)];
            var unknown = 0;
            lock (_gate)
            {
                foreach (var voter in OtherVoters)
                {
                    if (_reported.GetValueOrDefault(voter.Id).Quota is { Bytes: not 0 } quota)
                    {
                        known.Add(quota);
                    }
                    else if (CanReport(voter))
                    {
                        unknown++;
                    }
                }
            }

            return known.Count == 0 ? null : VoterQuota.Combine(known, unknown);
        }
    }

    /// <summary>The quota for the status and the metrics.</summary>
    public long ReportedBytes => Bytes ?? options.QuotaBackendBytes;

    /// <summary>Whether no voter may have a larger quota that this process has never been able to ask for.</summary>
    public bool IsComplete
    {
        get
        {
            lock (_gate)
            {
                // A member has no name before its first start.
                return OtherVoters.All(voter => voter.Name.Length > 0 && (!CanReport(voter) || _reported.ContainsKey(voter.Id)));
            }
        }
    }

    private bool FollowsDisks
    {
        get
        {
            lock (_gate)
            {
                return own.IsQuotaFromDisk || OtherVoters.Any(voter => _reported.GetValueOrDefault(voter.Id).Quota.IsFromDisk);
            }
        }
    }

    // Those that may have another quota.
    private IEnumerable<RegisteredMember> OtherVoters =>
        options.StoreQuota is not null ? [] : members.LastKnown.Where(member => member.Id != local.Id && !member.IsLearner);

    /// <summary>Learns the quotas of all voters that are up, including those that have only just started.</summary>
    /// <exception cref="Mvcc.Errors.EtcdException">The current members are not known.</exception>
    public async Task Refresh()
    {
        if (leadership.IsCluster && !IsComplete)
        {
            await members.List(mustBeCurrent: true);
        }

        await AskUnknown();
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(Interval, CoarseClock.For(options.Time));
        var logged = 0L;
        for (var tick = 1L; options.StoreQuota is null && await timer.WaitForNextTickAsync(stoppingToken); tick++)
        {
            var asksAll = tick % TicksPerDiskPoll == 0 && FollowsDisks;
            var asking = asksAll ? Task.WhenAll(OtherVoters.Where(CanReport).ToList().Select(Fetch)) : AskUnknown();
            await asking.WaitAsync(stoppingToken);
            if (own.IsQuotaFromDisk && Bytes is > 0 and var bytes && Math.Abs(bytes - logged) > LoggedChange * logged)
            {
                logged = bytes;
                LogFromDisk(logger, (double)bytes / (1 << 30));
            }
        }
    }

    // A witness has no silo. The cluster version is no guide, because it rises only some time after the last founder has started.
    private static bool CanReport(RegisteredMember voter) => voter.Silo.Length > 0 && voter.MaxVersion >= ClusterVersion.RangesAndLimits;

    [LoggerMessage(
        1,
        LogLevel.Information,
        "The store's quota is {Gibibytes:0.#} GiB. Without Granary:QuotaBackendBytes, it follows the members' disks.")]
    private static partial void LogFromDisk(ILogger logger, double gibibytes);

    // Asks the voters whose current process has not reported its quota. A voter that is down delays that by a second.
    private Task AskUnknown()
    {
        lock (_gate)
        {
            if (_asking.IsCompleted)
            {
                var unknown = OtherVoters.Where(voter => CanReport(voter) && _reported.GetValueOrDefault(voter.Id).Silo != voter.Silo);
                _asking = Task.WhenAll(unknown.ToList().Select(Fetch));
            }

            return _asking;
        }
    }

    private async Task Fetch(RegisteredMember voter)
    {
        // The call is not canceled, because Orleans would queue each cancellation for as long as the member is down.
        var call = replicas.Invoke(voter.Silo, static (replica, _) => replica.Load(null, CancellationToken.None), Interval, default);
        await ((Task)call).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (call.IsCompletedSuccessfully && await call is { } load)
        {
            lock (_gate)
            {
                _reported[voter.Id] = (voter.Silo, new VoterQuota(load.QuotaBytes, load.DiskQuotaBytes, load.IsQuotaFromDisk));
            }
        }
    }
}
