using Granary.Grains.KeyRanges;
using Granary.Replication.Engines;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging;

namespace Granary.Grains.Maintenance;

/// <summary>
/// Reclaims the disk space of compacted history, and erases it from all of this member's files, concurrently with requests. One runs at a
/// time.
/// </summary>
public sealed partial class Defragmentation(
    Replica replica, CompactionWorker compaction, ILogErasure log, TimeProvider time, ILogger<Defragmentation> logger) : IDisposable
{
    private readonly SemaphoreSlim _turn = new(1);
    private readonly CancellationTokenSource _stopping = new();

    /// <summary>Defragments. Once started, the work continues even if the token is canceled.</summary>
    /// <returns>The compacted revision whose history is erased; -1 if the store has never been compacted.</returns>
    /// <exception cref="IOException">Some of the history may remain; the data is unchanged.</exception>
    public async Task<long> Run(CancellationToken cancellationToken)
    {
        await _turn.WaitAsync(cancellationToken);
        return await RunInTurn(_stopping.Token).WaitAsync(cancellationToken);
    }

    // The semaphore and the source stay usable, because a defragmentation may outlast this call.
    public void Dispose() => _stopping.Cancel();

    [LoggerMessage(1, LogLevel.Information, "Defragmented in {Seconds:0.0} s. The history before revision {Revision} is erased.")]
    private static partial void LogErased(ILogger logger, double seconds, long revision);

    [LoggerMessage(2, LogLevel.Warning, "The defragmentation has failed, so deleted data may remain on the disk: {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);

    private async Task<long> RunInTurn(CancellationToken stopping)
    {
        try
        {
            var start = time.GetTimestamp();
            var state = replica.State;
            compaction.Wake();
            await compaction.Finished(stopping);

            // The store comes first, because the log's new segment may need the space that it frees.
            await Task.Factory.StartNew(() => replica.Erase(stopping), stopping, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            if (state.CompactedRevision > 0)
            {
                await log.Erase(state, stopping);
                LogErased(logger, time.GetElapsedTime(start).TotalSeconds, state.CompactedRevision);
            }

            return state.CompactedRevision;
        }
        catch (Exception exception) when (!stopping.IsCancellationRequested)
        {
            // The caller may have left.
            LogFailed(logger, exception.Message);
            throw exception as IOException ?? new IOException(exception.Message, exception);
        }
        finally
        {
            _turn.Release();
        }
    }
}
