using Granary.Mvcc.Evaluation;
using Granary.Storage.Scans;

namespace Granary.Grains.KeyRanges.Reads;

/// <summary>Starts a read without letting the calling thread wait for the disk.</summary>
internal static class FirstStep
{
    /// <summary>Creates an evaluation and runs one step, synchronously if its data is cached. The caller disposes of it.</summary>
    /// <param name="create">Creates the evaluation, again for each attempt.</param>
    /// <param name="maxEntries">The size of the step.</param>
    /// <param name="readsHistory">Whether it reads a past revision. Large past versions are never cached, so it does not try.</param>
    /// <param name="cancellationToken">Cancels the wait for a thread.</param>
    public static ValueTask<(T Evaluation, bool IsComplete)> Run<T>(
        Func<T> create, int maxEntries, bool readsHistory, CancellationToken cancellationToken)
        where T : ISteppedEvaluation
    {
        if (!readsHistory)
        {
            try
            {
                using var scope = new ReadScope(ReadMode.CachedOnly);
                return new(Step(create(), maxEntries));
            }
            catch (ColdReadException)
            {
                // It starts again on a scan thread.
            }
        }

        return new(ScanThreads.Steps.Run(() => Step(create(), maxEntries), cancellationToken));
    }

    private static (T, bool) Step<T>(T evaluation, int maxEntries)
        where T : ISteppedEvaluation
    {
        // A catch clause would have to throw a second time for each cold read.
        var hasFailed = true;
        try
        {
            var isComplete = evaluation.Step(maxEntries);
            hasFailed = false;
            return (evaluation, isComplete);
        }
        finally
        {
            if (hasFailed)
            {
                evaluation.Dispose();
            }
        }
    }
}
