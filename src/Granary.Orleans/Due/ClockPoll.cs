using System.Diagnostics;
using Granary.Platform;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Hosting;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Granary.Orleans.Due;

/// <summary>Gives the <see cref="ClusterClock"/> the votes of the other active silos, and logs it if they outvote this one.</summary>
internal sealed partial class ClockPoll(
    ClusterClock clock, ClockService.Client others, IClusterMembershipService membership, IClusterManifestProvider manifests,
    GrainInterfaceTypeResolver interfaces, ILocalSiloDetails local, ILogger<ClusterClock> logger)
    : SiloWorker
{
    private static readonly TimeSpan RoundInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ResponseTime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan ReadingLifetime = TimeSpan.FromSeconds(10);

    // Otherwise a silo with a wrong clock would decide when it is the last of its cluster to stop.
    private static readonly TimeSpan DepartedLifetime = TimeSpan.FromMinutes(1);

    private readonly MessageThrottle _reports = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private ClockVote[] _votes = [];

    public static void AddTo(IServiceCollection services)
    {
        if (services.All(static service => service.ServiceType != typeof(ClusterClock)))
        {
            services.AddSingleton(static silo => new ClusterClock(silo.GetService<TimeProvider>() ?? TimeProvider.System));
            services.AddGrainService<ClockService>().AddSingleton<ClockService.Client>();
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, ClockPoll>();
            services.AddHealthChecks().AddCheck<ClusterClock>(ClusterClock.CheckName);
        }
    }

    public override void Participate(ISiloLifecycle lifecycle) => StartStep.PollClocks.Run(lifecycle, Start, End);

    [LoggerMessage(2, LogLevel.Error, "{Disagreement}")]
    private static partial void LogDisagreement(ILogger logger, string disagreement);

    private async Task Start(CancellationToken cancellationToken)
    {
        await Poll(cancellationToken);
        await Begin(Repeat);
    }

    private async Task Repeat(CancellationToken cancellationToken)
    {
        // One round's disagreement may be a late response, or a silo that has just exited.
        for (string? previous = null; ;)
        {
            await Task.Delay(RoundInterval, cancellationToken);
            await Poll(cancellationToken);
            var disagreement = clock.FindDisagreement();
            if (disagreement is not null && previous is not null && _reports.TryPass())
            {
                LogDisagreement(logger, disagreement);
            }

            previous = disagreement;
        }
    }

    private async Task Poll(CancellationToken cancellationToken)
    {
        var silos = membership.CurrentSnapshot.Members.Values
            .Where(member => member.Status == SiloStatus.Active && !member.SiloAddress.Equals(local.SiloAddress))
            .Select(static member => member.SiloAddress)
            .Where(MayVote)
            .ToHashSet();
        ClockVote[] active = [.. (await Task.WhenAll(silos.Select(silo => VoteOf(silo, cancellationToken)))).OfType<ClockVote>()];
        var departed = Array.FindAll(_votes, vote =>
            !silos.Contains(vote.Silo) && vote.Reading is not null && Stopwatch.GetElapsedTime(vote.ReadAt) < DepartedLifetime);
        _votes = [.. active, .. departed];
        clock.SetVotes(active, departed);
    }

    // A silo of an earlier release cannot.
    private bool MayVote(SiloAddress silo) => !manifests.Current.Silos.TryGetValue(silo, out var manifest)
        || manifest.Interfaces.ContainsKey(interfaces.GetGrainInterfaceType(typeof(IClockService)));

    private async Task<ClockVote?> VoteOf(SiloAddress silo, CancellationToken cancellationToken)
    {
        var last = Array.Find(_votes, vote => vote.Silo.Equals(silo) && vote.Reading is not null);
        if (last is not null && clock.Agrees(last) && Stopwatch.GetElapsedTime(last.ReadAt) < ReadingLifetime)
        {
            return last;
        }

        try
        {
            return new ClockVote(silo, await others.Of(silo).Read().WaitAsync(ResponseTime, cancellationToken));
        }
        catch (Exception absence) when (absence is OrleansMessageRejectionException or SiloUnavailableException)
        {
            // It has exited, or has neither queues nor expiries.
            return last;
        }
        catch (Exception) when (!cancellationToken.IsCancellationRequested)
        {
            return last ?? new ClockVote(silo, Reading: null);
        }
    }
}
