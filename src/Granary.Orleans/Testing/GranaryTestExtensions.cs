using System.Diagnostics;
using Granary.Client;
using Granary.Orleans.Due;
using Granary.Orleans.Expiry;
using Granary.Orleans.Indexes;
using Granary.Orleans.Queues;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Reminders;
using Orleans.Runtime;

namespace Granary.Orleans.Testing;

/// <summary>Lets a test of a running silo advance the time, and await the work that falls due.</summary>
/// <example>
/// <code>
/// time.Advance(TimeSpan.FromDays(3));
/// await host.Services.WaitForGranaryIdleAsync();
/// </code>
/// </example>
public static class GranaryTestExtensions
{
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);
    private static readonly RangeOptions KeysOnly = new() { KeysOnly = true };
    private static readonly RangeOptions First = new() { KeysOnly = true, Limit = 1, OmitsCount = true };

    /// <summary>
    /// Makes a clock the <see cref="TimeProvider"/> of the application, and that of grain timers, reminders, scheduled items and expiries.
    /// Orleans' membership, timeouts and other background work keep the real time.
    /// </summary>
    /// <param name="services">The services of a silo.</param>
    /// <param name="clock">A clock such as <c>FakeTimeProvider</c>. Give all silos of a cluster the same object.</param>
    public static IServiceCollection AddGranaryTestClock(this IServiceCollection services, TimeProvider clock)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(clock);

        // Orleans loads a reminder only shortly before its time, and skips a tick that a jump of the clock has passed until then.
        services.PostConfigure<ReminderOptions>(static reminders => reminders.ReminderLoadingWindow = TimeSpan.FromDays(36_500));
        return services.AddSingleton(clock)
            .AddKeyedSingleton(KeyedService.AnyKey, TimeProvider.System)
            .AddKeyedSingleton<TimeProvider>(TimeProviderNames.Grains, (silo, _) => new GrainClock(clock, silo))
            .AddKeyedSingleton(ReminderTimeProviderNames.Reminders, clock);
    }

    /// <summary>
    /// Completes when every expired state is cleared, and every item that is due or queued has been handled or has become a dead letter.
    /// That includes the items which their subscribers publish. It does not wait for timers and reminders.
    /// </summary>
    /// <param name="silo">The services of any running silo of the cluster.</param>
    /// <param name="timeout">The longest wait in real time. The default is 30 seconds.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <exception cref="TimeoutException">Some work remains, which the message names.</exception>
    public static async Task WaitForGranaryIdleAsync(
        this IServiceProvider silo, TimeSpan? timeout = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(silo);
        if (silo.GetService<ClusterClock>() is not { } clock)
        {
            throw new ArgumentException("These are not the services of a silo with Granary's queues or an expiry.", nameof(silo));
        }

        var start = Stopwatch.GetTimestamp();
        while ((await FindIndexWork(silo, cancellationToken) ?? await FindKeys(silo, clock, cancellationToken)) is { } work)
        {
            if (timeout != Timeout.InfiniteTimeSpan && Stopwatch.GetElapsedTime(start) > (timeout ?? DefaultTimeout))
            {
                throw new TimeoutException($"The cluster has not become idle. {await FindFailure(silo, cancellationToken) ?? work}");
            }

            await Task.Delay(PollInterval, cancellationToken);
        }
    }

    private static async Task<string?> FindFailure(IServiceProvider silo, CancellationToken cancellationToken)
    {
        foreach (var letters in silo.GetKeyedServices<DeadLetters>(KeyedService.AnyKey))
        {
            if (await letters.ListFailingAsync(cancellationToken) is [var first, ..])
            {
                return $"{first.Subscriber} fails at an item of {first.StreamId}, which is retried for GranaryQueueOptions.RetryTime, " +
                    $"in real time: {first.Error}";
            }
        }

        return null;
    }

    // Until then, a state may have expired although no key shows it.
    private static async Task<string?> FindIndexWork(IServiceProvider silo, CancellationToken cancellationToken)
    {
        foreach (var index in silo.GetServices<StateExpiry>().Select(static expiry => expiry.Index))
        {
            if (!await silo.GetRequiredService<ExpiredStates>().TryClearAll(index.StateType, cancellationToken))
            {
                var status = await silo.GetRequiredService<IndexReader>().StatusOf(index, cancellationToken);
                return $"Expired states may remain. {status.Description}";
            }
        }

        return null;
    }

    // One txn, because an item moves from one range to another.
    private static async Task<string?> FindKeys(IServiceProvider silo, TimeProvider clock, CancellationToken cancellationToken)
    {
        var now = clock.GetUtcNow().UtcDateTime;
        var providers = silo.GetKeyedServices<QueueServices>(KeyedService.AnyKey).ToList();
        var due = silo.GetServices<IDueKeys>().Select(keys => KeyRange.Between(keys.Prefix, TimeText.KeyAfter(keys.Prefix, now)));
        var entries = providers.Select(static provider => Op.Range(provider.Keys.Entries, KeysOnly));
        var read = await silo.GetRequiredService<IGranaryClient>().Txn()
            .Then([.. entries, .. due.Select(static range => Op.Range(range, First))])
            .CommitAsync(cancellationToken);

        // A queue's range also has its checkpoints.
        var waiting = read.Results.SelectMany((result, i) =>
            result.Range!.KeyValues.Where(one => i >= providers.Count || providers[i].Keys.QueueOf(one.Key) is not null));
        return waiting.FirstOrDefault() is { } first
            ? $"{first.Key} is still waiting. Look for a subscriber that fails or is absent. A failing one is retried for " +
                "GranaryQueueOptions.RetryTime, in real time."
            : null;
    }
}
