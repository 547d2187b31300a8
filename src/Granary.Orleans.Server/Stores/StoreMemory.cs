using Granary.Hosting;
using Granary.Hosting.Lifetime;

namespace Granary.Orleans.Server.Stores;

/// <summary>Handles a failed allocation that may have been the store's, after which a part of the store may wait forever.</summary>
/// <remarks>
/// A request that exhausts the heap also fails the allocations of other threads. Its memory is free again soon, so a new server replaces
/// the damaged one, and the application keeps running. If the heap stays full, the server keeps serving, so that the silo can stop first.
/// </remarks>
/// <param name="server">The server of this process.</param>
/// <param name="canRestart">False if a restart would lose the data.</param>
/// <param name="shutdownTimeout">How long the application may take to stop.</param>
internal sealed class StoreMemory(SupervisedServer server, bool canRestart, TimeSpan shutdownTimeout)
{
    // The part of the heap's limit below which a server has enough memory to start.
    private const double RecoveredShare = 0.7;

    // Released at the first failure, so that grains can save if the heap stays full. It is never written, and takes no physical memory.
    private static readonly int ReserveBytes = (int)Math.Min(16 << 20, MemoryExhaustion.LimitBytes / 32);

    private static readonly TimeSpan UnwindTime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan StartTime = TimeSpan.FromMinutes(1);

    private readonly TimeSpan _stopLimit = ServerProcess.ExitTimeoutFor(shutdownTimeout);
    private volatile bool _isDamaged;
    private Task? _stopped;

    /// <summary>Completes with the failure for which the application must stop, or with null when the server has stopped.</summary>
    public async Task<Exception?> Watch()
    {
        var failure = new ServerFailedException(MemoryExhaustion.Reason);
        while (await IsExhaustedBeforeEnd())
        {
            _isDamaged = true;
            if (!canRestart || !await TryReplaceServer())
            {
                return server.Ended.IsCompleted ? await server.Ended : failure;
            }

            _isDamaged = false;
        }

        return await server.Ended;
    }

    /// <summary>Stops the server. The wait for a damaged one has a limit, which all callers share.</summary>
    public async Task StopServer()
    {
        var stopping = server.DisposeAsync().AsTask();
        _stopped ??= _isDamaged ? stopping.WaitAsync(_stopLimit) : stopping;
        await _stopped.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task<bool> IsExhaustedBeforeEnd()
    {
        var exhausted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var reserve = GC.AllocateUninitializedArray<byte>(ReserveBytes);
        using var exhaustion = new MemoryExhaustion(() =>
        {
            reserve = null;
            exhausted.TrySetResult();
        });
        return await Task.WhenAny(server.Ended, exhausted.Task) == exhausted.Task;
    }

    private async Task<bool> TryReplaceServer()
    {
        try
        {
            await Task.Delay(UnwindTime);
            var hasRecovered = GC.GetTotalMemory(forceFullCollection: true) < RecoveredShare * MemoryExhaustion.LimitBytes;
            return hasRecovered && await Restart().WaitAsync(_stopLimit == Timeout.InfiniteTimeSpan ? _stopLimit : _stopLimit + StartTime);
        }
        catch (Exception exception) when (exception is OutOfMemoryException or TimeoutException)
        {
            return false;
        }
    }

    // Returns whether a new server runs.
    private async Task<bool> Restart()
    {
        Task ending;
        using (var damaged = await server.TryUse(Timeout.InfiniteTimeSpan, CancellationToken.None))
        {
            if (damaged?.Run is not { } run)
            {
                return false;
            }

            ending = Task.Delay(Timeout.Infinite, run.Ending);
            run.Services.GetRequiredService<ServerRestart>().Request("the process has briefly run out of memory");
        }

        await ending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        using var replacement = await server.TryUse(Timeout.InfiniteTimeSpan, CancellationToken.None);
        return replacement is not null;
    }
}
