using Granary.Client;
using Granary.Client.Connections;
using Granary.Orleans.Activations;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Streams;

/// <summary>
/// Reads a watch in the background and delivers its updates through a grain timer. Timer callbacks are scheduled like grain calls: one at a
/// time, and not while a call is in progress.
/// </summary>
internal sealed partial class GranaryStreamSubscription : IDisposable
{
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(10));
    private static readonly TimeSpan LongestQuiet = TimeSpan.FromSeconds(30);

    private readonly Func<WatchUpdate, Task> _onNext;
    private readonly Func<Exception, Task> _onEnd;
    private readonly CancellationTokenSource _ending = new();
    private readonly IGrainContext _grain;
    private readonly IGrainTimer _timer;
    private readonly ILogger _logger;

    // Only callbacks keep the activation alive, so the timer also fires at this interval when there is nothing to deliver.
    private readonly TimeSpan _quiet;

    // The delivery that the timer's next callback makes. It stays set until it succeeds.
    private Func<Task>? _deliver;
    private TaskCompletionSource _delivered = new();
    private TimeSpan _pause = Delays.First;

    public GranaryStreamSubscription(
        IGrainBase grain, Func<CancellationToken, IAsyncEnumerable<WatchUpdate>> watch, Func<WatchUpdate, Task> onNext, Func<Exception, Task> onEnd)
    {
        (_grain, _onNext, _onEnd) = (grain.GrainContext, onNext, onEnd);
        _logger = grain.GrainContext.ActivationServices.GetRequiredService<ILogger<GranaryStream>>();
        var age = grain.GrainContext.ActivationServices.GetRequiredService<IOptions<GrainCollectionOptions>>().Value.CollectionAge / 3;
        _quiet = age < LongestQuiet ? age : LongestQuiet;
        _timer = grain.RegisterGrainTimer(Deliver, new GrainTimerCreationOptions(_quiet, _quiet) { KeepAlive = true });
        _ = Read(watch);
        _ = EndWith(grain.GrainContext);
    }

    public void Dispose() => _ = End();

    private Task End()
    {
        _timer.Dispose();
        return _ending.CancelAsync();
    }

    private async Task EndWith(IGrainContext activation)
    {
        await activation.Deactivated.WaitAsync(_ending.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        await End();
    }

    // Runs on the grain's scheduler, so it needs no locks. The watch itself runs elsewhere.
    private async Task Read(Func<CancellationToken, IAsyncEnumerable<WatchUpdate>> watch)
    {
        try
        {
            try
            {
                await foreach (var update in watch(_ending.Token))
                {
                    await DeliverInTurn(() => _onNext(update));
                }
            }
            catch (Exception exception) when (exception is not (OperationCanceledException or ObjectDisposedException))
            {
                if (!_ending.IsCancellationRequested)
                {
                    await DeliverInTurn(() => _onEnd(exception));
                }
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or ObjectDisposedException)
        {
            // The subscription, the client or the activation's timer was disposed of, so there is no subscriber left.
        }
    }

    private Task DeliverInTurn(Func<Task> deliver)
    {
        _ending.Token.ThrowIfCancellationRequested();
        (_deliver, _delivered, _pause) = (deliver, new TaskCompletionSource(), Delays.First);
        _timer.Change(TimeSpan.Zero, _quiet);
        return _delivered.Task.WaitAsync(_ending.Token);
    }

    private async Task Deliver(CancellationToken cancellationToken)
    {
        // The callback may already have been queued when the subscription was disposed of.
        if (_ending.IsCancellationRequested || _deliver is not { } deliver)
        {
            return;
        }

        try
        {
            await deliver();
        }
        catch (Exception exception) when (!_ending.IsCancellationRequested)
        {
            _grain.GetComponent<UnitOfWork>()?.OnFailed(exception);
            Log.Refused(_logger, exception, _pause);
            _timer.Change(_pause, _quiet);
            _pause = Delays.Next(_pause);
            return;
        }

        _deliver = null;
        _delivered.TrySetResult();
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Warning, "A grain failed to process a stream update; redelivering it in {Pause}.")]
        public static partial void Refused(ILogger logger, Exception exception, TimeSpan pause);
    }
}
