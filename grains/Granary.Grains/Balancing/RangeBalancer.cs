using Granary.Grains.KeyRanges;
using Granary.Grains.Placement;
using Granary.Grains.Usage;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Mvcc.Policies;
using Granary.Replication;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.Grains.Balancing;

/// <summary>While this member is the leader, makes the splits and merges that the <see cref="RangePlanner"/> decides on: at most one per second.</summary>
internal sealed partial class RangeBalancer(
    Replica replica, ILeadership leadership, RangeWriters writers, StoreGrainFactory grains, BalancingOptions options, TimeProvider time,
    ILogger<RangeBalancer> logger) : BackgroundService
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(30);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (options.IsEnabled)
        {
            await Run(stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task Run(CancellationToken stoppingToken)
    {
        var isChurn = options.ChurnInterval > TimeSpan.Zero;
        RangePlanner? planner = null;
        var last = time.GetTimestamp();
        while (true)
        {
            await Task.Delay(isChurn ? options.ChurnInterval : Period, CoarseClock.For(time), stoppingToken);
            var (leader, before) = (leadership.Leader, last);
            last = time.GetTimestamp();
            if (!leader.IsLocal || replica.State.Ranges is not { } map)
            {
                planner = null;
                continue;
            }

            try
            {
                planner ??= new RangePlanner(options, replica.Sizes);
                if (isChurn)
                {
                    await Apply(leader, RangeChurn.Next(map, ActivityOf), stoppingToken);
                }
                else if (planner.Next(map, ActivityOf, time.GetElapsedTime(before, last)) is var (change, reason))
                {
                    await Apply(leader, change, stoppingToken);
                    var key = KeyText.Quoted(OrleansKeys.WithoutIndexedValue(change.Key));
                    Log.Changed(logger, change.IsSplit ? "Split a key range" : "Merged two key ranges", key, reason);
                }
            }
            catch (Exception exception) when (!stoppingToken.IsCancellationRequested)
            {
                // During a rolling upgrade and a change of leader, failures are expected.
                var isExpected = isChurn || !ReferenceEquals(leader, leadership.Leader) || (exception as EtcdException)?.Error == EtcdError.NotCapable;
                Log.Failed(logger, isExpected ? LogLevel.Debug : LogLevel.Warning, exception.Message);
                await Task.Delay(isChurn ? TimeSpan.Zero : RetryInterval, time, stoppingToken);
            }

            RangeActivity? ActivityOf(RangeId range) => writers.ActivityOf(KeyRangeGrainKey.Of(leader.Term, range));
        }
    }

    private async Task Apply(Leader leader, RangeChange change, CancellationToken stoppingToken) =>
        await grains.GetGrain<IKeyspaceGrain>(KeyRangeGrainKey.OfKeyspace(leader.Term))
            .ChangeRanges(change.Key, change.IsSplit, change.IsAutomatic, Caller.Server, CancellationToken.None).AsTask().WaitAsync(stoppingToken);

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Information, "{Change} at {Key}: {Reason}.")]
        public static partial void Changed(ILogger logger, string change, string key, string reason);

        [LoggerMessage(EventId = 2, Message = "An automatic split or merge failed and will be retried: {Reason}")]
        public static partial void Failed(ILogger logger, LogLevel level, string reason);
    }
}
