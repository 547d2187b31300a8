using Granary.Platform;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Agent;

/// <summary>Removes an agent from the <c>PubSubStore</c> of the streams that it has dropped. It runs in the agent's turns.</summary>
/// <remarks>
/// The agent registers as a stream's producer to learn of its subscribers. When it stops, it unregisters from the streams that it still
/// has, but never from one that it has dropped, whose key would therefore stay.
/// </remarks>
internal sealed partial class ProducerRegistrations(QueueServices services, GrainId agent, ProducerRegistry? registry)
{
    private const int MaxConcurrentCalls = 64;
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly HashSet<StreamId> _waiting = [];
    private readonly Dictionary<StreamId, Task> _running = [];
    private Task _unregistering = Task.CompletedTask;
    private bool _isStopped;

    public void Unregister(StreamId stream)
    {
        if (registry is not null)
        {
            _waiting.Add(stream);
            _unregistering = _unregistering.IsCompleted ? UnregisterAll() : _unregistering;
        }
    }

    /// <summary>Makes one of the agent's calls.</summary>
    /// <remarks>A removal must not overtake a new registration, or the agent would miss new subscribers.</remarks>
    public async Task Invoke(IOutgoingGrainCallContext call)
    {
        if (call.MethodName == nameof(IStreamPubSub.RegisterProducer) && call.Request.GetArgument(0) is QualifiedStreamId registered)
        {
            await _running.GetValueOrDefault(registered.StreamId, Task.CompletedTask);
            _waiting.Remove(registered.StreamId);
        }

        await call.Invoke();
    }

    /// <summary>No call outlasts this, because the agent keeps its ID if the queue returns to its silo.</summary>
    public async Task Finish(TimeSpan timeout)
    {
        await _unregistering.WaitAsync(timeout)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        _isStopped = true;
        await _unregistering;
    }

    [LoggerMessage(10, LogLevel.Warning, "Cannot remove the idle stream {Stream} from the PubSubStore; retrying: {Reason}")]
    private static partial void LogFailed(ILogger logger, StreamId stream, string reason);

    private async Task UnregisterAll()
    {
        // The agent drops all idle streams in one turn.
        await Task.Yield();
        while (_waiting.Count > 0 && !_isStopped)
        {
            var calls = _waiting.Take(MaxConcurrentCalls).ToList().ToDictionary(static stream => stream, TryUnregister);
            foreach (var (stream, call) in calls)
            {
                _running.Add(stream, call);
            }

            var results = await Task.WhenAll(calls.Values);
            _running.Clear();
            await Task.Delay(results.Contains(false) ? RetryInterval : TimeSpan.Zero);
        }
    }

    private async Task<bool> TryUnregister(StreamId stream)
    {
        _waiting.Remove(stream);
        try
        {
            await registry!.Remove(new QualifiedStreamId(services.Name, stream), agent, CancellationToken.None);
            return true;
        }
        catch (Exception exception)
        {
            _waiting.Add(stream);
            if (_warnings.TryPass())
            {
                LogFailed(services.Logger, stream, exception.Message);
            }

            return false;
        }
    }
}
