using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Granary.Orleans.Queues.Subscribers;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Readers;

/// <summary>Delivers the items of one queue, by stream, so that a slow subscriber delays no other stream.</summary>
/// <remarks>
/// The way of an item:
/// <list type="number">
/// <item><see cref="QueueWriter"/>, or a grain's write, stores it in an entry of its stream's queue. The revision is its token.</item>
/// <item><see cref="QueueFeed"/> reads the entry, and this class adds its messages to the <see cref="StreamBacklog"/>.</item>
/// <item><see cref="StreamSubscribers"/> then looks up who subscribes, so it finds each subscription that is older than the item.</item>
/// <item>Each has a <see cref="SubscriptionLoop"/>, which passes the messages in order to the <see cref="MessageSender"/>.</item>
/// <item>That calls the grain's observer, or lets <see cref="HandlerSender"/> call its handler, whose txn acknowledges the item.</item>
/// <item>After a failure, <see cref="FailurePolicy"/> decides between another attempt and a dead letter.</item>
/// <item>When every subscription has passed the entry, and no class is absent, <see cref="QueueCleanup"/> deletes it.</item>
/// </list>
/// All of these run on one exclusive scheduler, and so need no locks. What a reader knows ends with it, and with its store's epoch.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "Neither the source nor the semaphore has a timer or a wait handle.")]
internal sealed class QueueReader : IObservedQueue
{
    // A stream that is new costs a lookup and usually an activation, so only a few start together.
    private const int MaxStarting = 256;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan CallTimeAfterStop = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan CleanupTimeAfterStop = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _stopping = new();
    private readonly StoreEpoch _epoch;
    private readonly ProducerSweep? _sweep;
    private readonly Dictionary<StreamId, StreamSubscribers> _busy = [];

    // An idle stream keeps its subscriptions and their handshake tokens for one to two periods, which saves its next item a call.
    private Dictionary<StreamId, StreamSubscribers> _idle = [];
    private Dictionary<StreamId, StreamSubscribers> _longIdle = [];
    private long _agedAt = Stopwatch.GetTimestamp();
    private long _backlogBytes;
    private long _oldestTicks;
    private bool _isClosed;

    public QueueReader(QueueServices services, int queue, SubscriberRecords records, StoreEpoch epoch, IServiceProvider host)
    {
        _epoch = epoch;
        Services = services;
        Queue = queue;
        Subscriptions = host.GetRequiredKeyedService<SubscriptionLookup>(services.Name);
        Pacing = host.GetRequiredService<HandlerPacing>();
        Cleanup = new QueueCleanup(services, queue, epoch);
        Sender = new MessageSender(this, host);
        Failures = new FailurePolicy(this, records, host);
        _sweep = queue == 0 ? new ProducerSweep(services, Subscriptions, host) : null;
    }

    public QueueServices Services { get; }

    public int Queue { get; }

    public SubscriptionLookup Subscriptions { get; }

    public HandlerPacing Pacing { get; }

    public QueueCleanup Cleanup { get; }

    public MessageSender Sender { get; }

    public FailurePolicy Failures { get; }

    public SemaphoreSlim Starts { get; } = new(MaxStarting);

    /// <summary>No further call begins after this is canceled.</summary>
    public CancellationToken Stopping => _stopping.Token;

    /// <summary>Whether the outcomes of calls no longer count.</summary>
    public bool IsClosed => _isClosed || _epoch.HasEnded;

    /// <summary>The reader has had all entries up to this revision.</summary>
    public long Revision { get; private set; }

    public long BacklogBytes => Volatile.Read(ref _backlogBytes);

    public DateTimeOffset? OldestItemTime => Volatile.Read(ref _oldestTicks) is > 0 and var ticks ? new(ticks, TimeSpan.Zero) : null;

    /// <summary>Runs until the token is canceled, the epoch ends, or the queue cannot be read.</summary>
    public Task Run(CancellationToken cancellationToken)
    {
        var scheduler = new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler;
        return Task.Factory.StartNew(() => Read(cancellationToken), cancellationToken, TaskCreationOptions.None, scheduler).Unwrap();
    }

    /// <summary>Deletes a message that every subscription has passed.</summary>
    public void Complete(QueuedMessage message, bool isLastOfStream)
    {
        if (message.EndsEntry)
        {
            _backlogBytes -= message.BacklogBytes + (isLastOfStream ? Charge.BytesPerStream : 0);
            _oldestTicks = _backlogBytes == 0 ? 0 : _oldestTicks;
            Cleanup.Delete(message.Stream, message.EntryKey);
        }
    }

    public void OnDrained(StreamSubscribers stream)
    {
        // A late outcome may belong to a stream that has been dropped, and replaced by another object.
        var id = stream.Backlog.Stream;
        if (_busy.GetValueOrDefault(id) != stream)
        {
            return;
        }

        _busy.Remove(id);
        _idle[id] = stream;
        if (_idle.Count > Services.Options.MaxIdleStreams / Services.Layout.Count / 2)
        {
            DropLongIdle();
        }
    }

    private static long TicksOf(QueuedMessage message) => (QueueKeys.TimeOf(message.EntryKey) ?? DateTimeOffset.UtcNow).UtcTicks;

    private async Task Read(CancellationToken cancellationToken)
    {
        using var reading = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _epoch.Ended);
        Services.Metrics.Observe(this, Services.Name, Queue);
        var background = Task.WhenAll(CheckPeriodically(), Failures.Report.Run(Stopping), _sweep?.Run(Stopping) ?? Task.CompletedTask);
        try
        {
            await foreach (var update in new QueueFeed(Services, Queue, _epoch).Read(reading.Token))
            {
                Add(update);
            }
        }
        finally
        {
            await _stopping.CancelAsync();
            await Close(background);
        }
    }

    private async Task Close(Task background)
    {
        var calls = Task.WhenAll([background, .. _busy.Values.Select(static stream => stream.Deliveries)]);
        await calls.WaitAsync(CallTimeAfterStop).IgnoreOutcome();
        _isClosed = true;
        Services.Metrics.Forget(this);
        foreach (var stream in _busy.Values)
        {
            stream.Backlog.SaveCheckpoint();
        }

        await Cleanup.Finish(CleanupTimeAfterStop).IgnoreOutcome();
    }

    private void Add(FeedUpdate update)
    {
        Revision = update.Revision;
        if (_backlogBytes == 0 && update.Messages is [var first, ..])
        {
            _oldestTicks = TicksOf(first);
        }

        HashSet<StreamSubscribers> changed = [];
        foreach (var message in update.Messages)
        {
            var stream = Use(message.Stream);
            _backlogBytes += message.BacklogBytes + (stream.Backlog.First is null ? Charge.BytesPerStream : 0);
            stream.Backlog.Add(message);
            changed.Add(stream);
        }

        foreach (var (checkpoint, acknowledgement) in update.Checkpoints)
        {
            var stream = Use(checkpoint.Stream);
            stream.Backlog.Restore(checkpoint, acknowledgement);
            stream.Settle();
        }

        foreach (var stream in changed)
        {
            stream.OnMessages();
        }
    }

    private StreamSubscribers Use(StreamId id)
    {
        if (!_busy.TryGetValue(id, out var stream))
        {
            var isKnown = _idle.Remove(id, out stream) || _longIdle.Remove(id, out stream);
            _busy[id] = stream = isKnown ? stream! : new StreamSubscribers(new StreamBacklog(id, this), this);
        }

        return stream;
    }

    private void DropLongIdle() => (_longIdle, _idle, _agedAt) = (_idle, [], Stopwatch.GetTimestamp());

    private async Task CheckPeriodically()
    {
        while (true)
        {
            await Task.Delay(CheckInterval, Stopping);
            var oldest = DateTimeOffset.UtcNow.UtcTicks;
            foreach (var stream in _busy.Values.Where(static one => one.Backlog.First is not null))
            {
                oldest = Math.Min(oldest, TicksOf(stream.Backlog.First!));
                stream.Check();
            }

            _oldestTicks = _busy.Count == 0 ? 0 : oldest;
            if (Stopwatch.GetElapsedTime(_agedAt) > IdleTime)
            {
                DropLongIdle();
            }
        }
    }
}

internal static class ReaderTasks
{
    /// <summary>Waits without throwing, and continues on the reader's scheduler.</summary>
    public static ConfiguredTaskAwaitable IgnoreOutcome(this Task task) =>
        task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
}
