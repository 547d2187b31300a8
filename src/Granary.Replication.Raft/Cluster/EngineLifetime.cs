using Granary.Replication.Engines;

namespace Granary.Replication.Raft.Cluster;

/// <summary>The events that end an engine's useful life. Only the first failure is kept.</summary>
internal sealed class EngineLifetime : IDisposable
{
    private readonly TaskCompletionSource<string> _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _ended = new();
    private volatile bool _isRemoved;

    public Task<string> Failed => _failed.Task;

    public string? Failure => Failed.IsCompleted ? Failed.Result : null;

    public bool IsRemoved => _isRemoved;

    /// <summary>Canceled when the engine has failed or is stopping.</summary>
    public CancellationToken Ended => _ended.Token;

    public void Fail(string reason)
    {
        _failed.TrySetResult(reason);
        _ = _ended.CancelAsync();
    }

    public void Remove(string message)
    {
        _isRemoved = true;
        Fail(message);
    }

    /// <exception cref="EngineFailedException">The engine has failed.</exception>
    public void ThrowIfFailed()
    {
        if (Failure is { } failure)
        {
            throw new EngineFailedException(failure);
        }
    }

    /// <summary>Runs background work until the engine ends. An exception fails the engine.</summary>
    public Task Run(Func<CancellationToken, Task> work) => Task.Run(async () =>
    {
        try
        {
            await work(Ended);
        }
        catch (Exception exception)
        {
            if (!Ended.IsCancellationRequested)
            {
                Fail(exception is EngineFailedException or IOException ? exception.Message : exception.ToString());
            }
        }
    });

    // The source stays usable, because calls that are still in flight may read its token.
    public void Dispose() => _ended.Cancel();
}
