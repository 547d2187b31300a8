namespace Granary.Replication.Raft.Log;

/// <summary>The callers that wait for an index to be committed. The log's lock protects it.</summary>
/// <remarks>
/// A proposer waits for an index, not for its entry. After it has been deposed, the next leader may commit another entry there. Its token is canceled before
/// that, so a waiter succeeds only if its token is still valid at the moment of the commit.
/// </remarks>
internal sealed class CommitWaiters
{
    private readonly List<(RaftIndex Index, TaskCompletionSource Committed, CancellationToken Token)> _waiters = [];

    public Task Add(RaftIndex index, CancellationToken cancellationToken)
    {
        _waiters.RemoveAll(static waiter => waiter.Token.IsCancellationRequested);
        var committed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _waiters.Add((index, committed, cancellationToken));
        return Wait(committed, cancellationToken);
    }

    public void Complete(RaftIndex commitIndex) =>
        _waiters.RemoveAll(waiter => waiter.Token.IsCancellationRequested || (waiter.Index <= commitIndex && waiter.Committed.TrySetResult()));

    // Unlike Task.WaitAsync, this keeps a success that precedes the cancellation.
    private static async Task Wait(TaskCompletionSource committed, CancellationToken cancellationToken)
    {
        using var cancellation = cancellationToken.UnsafeRegister(static (source, token) => ((TaskCompletionSource)source!).TrySetCanceled(token), committed);
        await committed.Task;
    }
}
