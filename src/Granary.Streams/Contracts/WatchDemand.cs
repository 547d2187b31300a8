namespace Granary.Streams;

/// <summary>Tracks whether this silo has had a watcher yet. Until it has, its watch stream stays idle.</summary>
public sealed class WatchDemand
{
    private readonly TaskCompletionSource _begun = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when the first watch starts.</summary>
    internal Task Begun => _begun.Task;

    /// <summary>Signals that a watch has started.</summary>
    public void Begin() => _begun.TrySetResult();
}
