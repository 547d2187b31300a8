using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Transitions;

/// <summary>Ends a term whose leader cannot write to its replica. Its heartbeats continue, so no follower would take over.</summary>
/// <remarks>It has a thread of its own, because a stalled store can also block the thread pool.</remarks>
internal sealed partial class ApplyWatchdog : IDisposable
{
    // Checks are counted instead of time, so that a pause of the whole process does not look like a stall.
    private const int ChecksPerElectionTimeout = 5;
    private const int MaxChecksPerWrite = 2 * ChecksPerElectionTimeout;

    private readonly ManualResetEventSlim _disposed = new(initialState: false, spinCount: 0);
    private readonly TaskCompletionSource _handedOver = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Thread _thread;

    public ApplyWatchdog(ILeaderTerm term, ApplyProgress applies, Replica replica, ClusterTimes times, ILogger logger)
    {
        _thread = new Thread(() => Run(term, applies, replica, times.ElectionTimeout / ChecksPerElectionTimeout, logger))
        {
            IsBackground = true,
            Name = "granary watchdog",
        };
        _thread.Start();
    }

    /// <summary>Completes when the term has ended while a write was stalled.</summary>
    public Task HandedOver => _handedOver.Task;

    public void Dispose()
    {
        _disposed.Set();
        _thread.Join();
        _disposed.Dispose();
    }

    [LoggerMessage(2, LogLevel.Warning, "The store has been stalled for {Seconds:0.#} s, so this leader has resigned: check the disk.")]
    private static partial void LogHandedOver(ILogger logger, double seconds);

    private void Run(ILeaderTerm term, ApplyProgress applies, Replica replica, TimeSpan interval, ILogger logger)
    {
        var write = 0L;
        var state = replica.State;
        var checks = 0;
        while (!_disposed.Wait(interval))
        {
            // A long write that publishes its steps, as the cleanup of a bulk deletion does, is not stalled.
            checks = write != 0 && write == applies.Current && ReferenceEquals(state, replica.State) ? checks + 1 : 0;
            write = applies.Current;
            state = replica.State;
            if (checks >= MaxChecksPerWrite && term.TryHandOver())
            {
                LogHandedOver(logger, checks * interval.TotalSeconds);
                _handedOver.SetResult();
                return;
            }
        }
    }
}
