using Granary.Client;
using Granary.Orleans.Queues.Subscribers;
using Granary.Orleans.Storage;
using Granary.Platform;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Providers.Streams.Common;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Readers;

/// <summary>Runs a <see cref="QueueReader"/> for each queue that Orleans' balancer gives to this silo. It is thread-safe.</summary>
/// <remarks>The pulling agents of earlier releases use the same balancer, so each queue has one silo during a deployment too.</remarks>
internal sealed partial class QueueReaders(
    [ServiceKey] string name, StoreResets resets, SubscriberRecords records, IOptionsMonitor<StreamLifecycleOptions> lifecycles,
    IServiceProvider host) : ILifecycleParticipant<ISiloLifecycle>, IStreamQueueBalanceListener, IControllable
{
    private readonly QueueServices _services = host.GetRequiredKeyedService<QueueServices>(name);
    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly Lock _gate = new();

    // By queue. A reader that is stopping stays until the next one replaces it, which waits for it.
    private readonly Dictionary<int, (CancellationTokenSource Stopping, Task Running)> _readers = [];
    private IStreamQueueBalancer? _balancer;
    private bool _isStarted;

    public void Participate(ISiloLifecycle observer) =>
        observer.Subscribe($"{nameof(QueueReaders)}-{name}", lifecycles.Get(name).StartStage, Start, Stop);

    public Task QueueDistributionChangeNotification() => Balance();

    public async Task<object?> ExecuteCommand(int command, object? arg)
    {
        _isStarted = (PersistentStreamProviderCommand)command switch
        {
            PersistentStreamProviderCommand.StartAgents => true,
            PersistentStreamProviderCommand.StopAgents => false,
            var other => throw new NotSupportedException($"Granary's queues take only StartAgents and StopAgents, and not {other}."),
        };
        await Balance();
        return null;
    }

    [LoggerMessage(1, LogLevel.Warning, "Cannot read queue {Queue} of '{Provider}'; retrying: {Reason}")]
    private static partial void LogFailed(ILogger logger, int queue, string provider, string reason);

    private async Task Start(CancellationToken cancellationToken)
    {
        var balancer = host.GetKeyedService<IStreamQueueBalancer>(name) ?? host.GetRequiredService<IStreamQueueBalancer>();
        await balancer.Initialize(_services.Layout.Read);
        _balancer = balancer;
        _isStarted = lifecycles.Get(name).StartupState == StreamLifecycleOptions.RunState.AgentsStarted;
        balancer.SubscribeToQueueDistributionChangeEvents(this);
        await Balance();
    }

    private async Task Stop(CancellationToken cancellationToken)
    {
        _isStarted = false;
        await Balance().WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_balancer is not null)
        {
            await _balancer.Shutdown();
        }
    }

    // Completes when the readers of the other queues have stopped.
    private Task Balance()
    {
        lock (_gate)
        {
            HashSet<int> owned = _isStarted ? [.. _balancer!.GetMyQueues().Select(static queue => (int)queue.GetNumericId())] : [];
            foreach (var queue in owned)
            {
                if (!_readers.TryGetValue(queue, out var previous) || previous.Stopping.IsCancellationRequested)
                {
                    // The reader must not keep the context of a grain call or a trace.
                    using var flow = ExecutionContext.IsFlowSuppressed() ? default : ExecutionContext.SuppressFlow();
                    var stopping = new CancellationTokenSource();
                    _readers[queue] = (stopping, Task.Run(() => Read(queue, previous.Running, stopping.Token)));
                }
            }

            var others = _readers.Where(one => !owned.Contains(one.Key)).Select(static one => one.Value);
            return Task.WhenAll([.. others.Select(static reader => Task.WhenAll(reader.Stopping.CancelAsync(), reader.Running))]);
        }
    }

    // A reader ends when its watch cannot continue. The next one starts from what the store has.
    private async Task Read(int queue, Task? previous, CancellationToken stopping)
    {
        await (previous ?? Task.CompletedTask);
        await new WorkerLoop(Report).Run(ReadEpoch, stopping);

        async Task ReadEpoch(CancellationToken cancellationToken)
        {
            var epoch = resets.Epoch;
            try
            {
                await new QueueReader(_services, queue, records, epoch, host).Run(cancellationToken);
            }
            catch (Exception exception) when (exception is CompactedException || epoch.HasEnded)
            {
                // An entry exists until it is delivered, so nothing is missed.
            }
        }

        void Report(Exception failure)
        {
            if (_warnings.TryPass())
            {
                LogFailed(_services.Logger, queue, name, failure.Message);
            }
        }
    }
}
