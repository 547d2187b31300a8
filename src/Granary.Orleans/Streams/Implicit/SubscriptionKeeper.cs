using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Granary.Orleans.Streams.Implicit;

/// <summary>
/// Keeps the subscription grains active. Every silo calls each of them periodically, so they are reactivated elsewhere when their silo
/// fails.
/// </summary>
internal sealed partial class SubscriptionKeeper(
    IGrainFactory grains, IOptions<GrainTypeOptions> types, GrainTypeResolver resolver, IOptions<ClusterOptions> cluster, ILogger<SubscriptionKeeper> logger)
    : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _ending = new();
    private Task _keeping = Task.CompletedTask;

    public void Participate(ISiloLifecycle observer) => observer.Subscribe(
        nameof(SubscriptionKeeper),
        ServiceLifecycleStage.Active,
        _ =>
        {
            var all = ImplicitSubscription.Of(types.Value.Classes, resolver, cluster.Value.ServiceId);
            _keeping = Task.Run(() => Task.WhenAll(all.Select(Keep)), CancellationToken.None);
            return Task.CompletedTask;
        },
        async _ =>
        {
            await _ending.CancelAsync();
            await _keeping;
        });

    public void Dispose() => _ending.Dispose();

    private async Task Keep(ImplicitSubscription subscription)
    {
        while (!_ending.IsCancellationRequested)
        {
            try
            {
                await grains.GetGrain<ISubscriptionGrain>(subscription.Key).Work().WaitAsync(_ending.Token);
            }
            catch (Exception exception) when (!_ending.IsCancellationRequested)
            {
                LogNotAtWork(logger, exception, subscription.Type, subscription.Prefix);
            }
            catch (Exception)
            {
                // The silo is stopping.
            }

            await Task.Delay(Interval, _ending.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "Cannot start the subscription of grain type {Type} to '{Prefix}'; retrying.")]
    private static partial void LogNotAtWork(ILogger logger, Exception exception, GrainType type, string prefix);
}
