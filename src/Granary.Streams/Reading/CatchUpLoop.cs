using Granary.Storage.Replicas;
using Granary.Storage.Scans;

namespace Granary.Streams.Reading;

/// <summary>Runs a fan-out's catch-up passes, one at a time, for as long as it has lagging cursors.</summary>
/// <param name="fanOut">The fan-out, whose lock also guards this object.</param>
/// <param name="replica">The replica whose history is read.</param>
/// <param name="onFailure">Called when a pass has failed and will be retried.</param>
/// <param name="onProgress">Called after each completed pass, under the lock.</param>
internal sealed class CatchUpLoop(FanOut fanOut, Replica replica, Action<Exception> onFailure, Action? onProgress = null)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private bool _isRunning;
    private bool _isStopped;
    private Task _scan = Task.CompletedTask;

    /// <summary>Starts the loop if it has work and is not running. The caller holds the lock.</summary>
    /// <param name="scheduler">Plans and completes the passes. Their scans run on scan threads.</param>
    public void StartIfNeeded(TaskScheduler scheduler)
    {
        if (!_isRunning && fanOut.NeedsPass)
        {
            _isRunning = true;
            _ = Background.Run(Run, scheduler);
        }
    }

    /// <summary>Ends the loop. The task completes when no pass reads the replica any longer.</summary>
    public Task Stop()
    {
        lock (fanOut.Gate)
        {
            _isStopped = true;

            // The loop reports a failed scan.
            return Task.WhenAny(_scan);
        }
    }

    private async Task Run()
    {
        while (StartPass() is { } pass)
        {
            try
            {
                using (pass)
                {
                    await _scan;
                    Complete(pass);
                }
            }
            catch (Exception exception)
            {
                onFailure(exception);
                lock (fanOut.Gate)
                {
                    fanOut.Abandon(pass);
                }

                await Task.Delay(RetryDelay);
            }
        }
    }

    private CatchUpPass? StartPass()
    {
        lock (fanOut.Gate)
        {
            if (_isStopped || fanOut.NextPass() is not { } pass)
            {
                _isRunning = false;
                return null;
            }

            _scan = ScanThreads.Steps.Run(() => pass.Run(replica), CancellationToken.None);
            return pass;
        }
    }

    private void Complete(CatchUpPass pass)
    {
        lock (fanOut.Gate)
        {
            if (!_isStopped)
            {
                fanOut.Complete(pass);
                onProgress?.Invoke();
            }
        }
    }
}
