namespace Granary.Storage.Scans;

/// <summary>
/// A bounded set of threads for scans, so that none blocks the thread pool, on which writes and heartbeats run. Threads start on demand and
/// exit when idle. All stores of a process share three sets, so that a scan waits only for scans of its own kind.
/// </summary>
/// <remarks>
/// <para>A scan must not wait for another scan. The queue has no limit of its own: each entry belongs to a caller that awaits it.</para>
/// <para>
/// Long scans often yield the CPU (<see cref="ScanQuantum"/>), but keep normal priority. A scan takes locks that writes need, and a
/// worker of the thread pool would inherit a lower priority if a scan's completion started it.
/// </para>
/// </remarks>
public sealed class ScanThreads : TaskScheduler
{
    private const TaskContinuationOptions Options = TaskContinuationOptions.RunContinuationsAsynchronously
        | TaskContinuationOptions.HideScheduler | TaskContinuationOptions.DenyChildAttach;

    private readonly string _name;
    private readonly ReadMode _mode;

    // Also the monitor that guards the counts, and on which idle threads wait.
    private readonly LinkedList<Task> _queue = [];
    private int _threads;
    private int _idleThreads;

    internal ScanThreads(string name, ReadMode mode)
    {
        _name = name;
        _mode = mode;
    }

    /// <summary>For reads of bounded length: the first step of a range, and a catch-up pass.</summary>
    public static ScanThreads Steps { get; } = new("granary step", ReadMode.Scan);

    /// <summary>For ranges and counts of any length.</summary>
    public static ScanThreads Ranges { get; } = new("granary range", ReadMode.Scan);

    /// <summary>For scans of a whole store.</summary>
    public static ScanThreads Bulk { get; } = new("granary bulk", ReadMode.Bulk);

    /// <summary>More than one thread per CPU, because a scan also waits for the disk.</summary>
    public override int MaximumConcurrencyLevel => 2 * Environment.ProcessorCount;

    internal TimeSpan IdleTimeout { get; init; } = TimeSpan.FromSeconds(10);

    // Read without the lock, so it is only a hint.
    private int BusyThreads => _threads - _idleThreads;

    /// <summary>Queues a scan. The token cancels the task only until the scan starts.</summary>
    /// <remarks>Unlike a task from <c>StartNew</c>, a continuation leaves the queue as soon as it is canceled.</remarks>
    public Task<T> Run<T>(Func<T> scan, CancellationToken cancellationToken) =>
        Task.CompletedTask.ContinueWith(_ => scan(), cancellationToken, Options, this);

    /// <inheritdoc cref="Run{T}"/>
    public Task Run(Action scan, CancellationToken cancellationToken) =>
        Task.CompletedTask.ContinueWith(_ => scan(), cancellationToken, Options, this);

    protected override void QueueTask(Task task)
    {
        lock (_queue)
        {
            if (_queue.Count >= _idleThreads && _threads < MaximumConcurrencyLevel)
            {
                new Thread(Work) { IsBackground = true, Name = _name }.UnsafeStart();
                _threads++;
            }

            _queue.AddLast(task);
            Monitor.Pulse(_queue);
        }
    }

    protected override bool TryDequeue(Task task)
    {
        lock (_queue)
        {
            return _queue.Remove(task);
        }
    }

    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    protected override IEnumerable<Task>? GetScheduledTasks() => null;

    private void Work()
    {
        // Watchers wait for the short steps.
        if (this != Steps)
        {
            ScanQuantum.Current = new ScanQuantum(
                TimeProvider.System,
                backlog: static () => ThreadPool.PendingWorkItemCount,
                occupyAllCpus: static () => Ranges.BusyThreads + Bulk.BusyThreads >= Environment.ProcessorCount);
        }

        using var scope = new ReadScope(_mode);
        while (TryRunNext())
        {
            // In a method of its own, so that an idle thread does not keep the last response alive.
        }
    }

    private bool TryRunNext()
    {
        Task task;
        lock (_queue)
        {
            while (_queue.First is null)
            {
                _idleThreads++;
                var isWoken = Monitor.Wait(_queue, IdleTimeout);
                _idleThreads--;
                if (!isWoken && _queue.Count == 0)
                {
                    _threads--;
                    return false;
                }
            }

            task = _queue.First.Value;
            _queue.RemoveFirst();
        }

        ScanQuantum.Current?.Start();
        TryExecuteTask(task);
        return true;
    }
}
