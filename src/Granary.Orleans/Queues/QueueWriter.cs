using System.Collections.Concurrent;
using System.Diagnostics;
using Granary.Orleans.Batching;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>Writes this process's messages to one queue. It is thread-safe.</summary>
/// <remarks>
/// A stream has one write in flight, and the messages that arrive meanwhile form its next entry. So they keep their order even if their
/// producer does not await each. An entry claims its stream, so no two entries of a stream have the same revision.
/// </remarks>
internal sealed class QueueWriter(QueueServices services, int queue)
{
    /// <summary>A dead letter of this size still fits the servers' default limit for a request.</summary>
    public const int MaxMessageBytes = 1 << 20;

    // An entry is delivered again as a whole after a crash.
    public const int MaxEntryBytes = 64 << 10;

    private const int MaxFullStreams = 10_000;

    // A refused handler is repeated, and publishes its earlier items again, so it first waits for room. The wait is short, because the
    // handler's grain may be needed to make that room.
    private static readonly TimeSpan HandlerWait = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();

    // Has a stream while it is being written.
    private readonly Dictionary<StreamId, WaitingMessages> _waiting = [];

    // The streams for which a handler has waited in vain. No other waits for them until they take a write again, because a grain whose
    // every delivery waited would let its other deliveries time out.
    private readonly ConcurrentDictionary<StreamId, bool> _full = new();

    /// <summary>Completes when the message is stored.</summary>
    public Task Add(StreamId stream, StoredMessage message) =>
        QueueSpans.HasListeners ? AddInSpan(stream, message) : Enqueue(stream, new Pending(QueueSpans.WithTrace(message)));

    /// <summary>Returns the write of an entry for another txn, when the stream's earlier messages have been written.</summary>
    public async Task<StoreWrite> Prepare(StreamId stream, StoredMessage[] messages, CancellationToken cancellationToken)
    {
        Task earlier;
        lock (_gate)
        {
            earlier = _waiting.GetValueOrDefault(stream)?.Last.Stored.Task ?? Task.CompletedTask;
        }

        // Their producers learn of their failures.
        await Task.WhenAny(earlier).WaitAsync(cancellationToken);
        return await Admit(stream, messages, Stopwatch.GetTimestamp());
    }

    /// <summary>The same for scheduled items. They can wait where they are, so they leave handlers their room.</summary>
    public ValueTask<StoreWrite> PrepareDue(StreamId stream, StoredMessage[] messages) => Admit(stream, messages, addedAt: null);

    private async Task AddInSpan(StreamId stream, StoredMessage message)
    {
        using var span = QueueSpans.StartSend(services.Name, stream, message.Count);
        try
        {
            await Enqueue(stream, new Pending(QueueSpans.WithTrace(message))).ConfigureAwait(false);
        }
        catch (Exception exception)
        {
            QueueSpans.Fail(span, exception);
            throw;
        }
    }

    private Task Enqueue(StreamId stream, Pending pending)
    {
        lock (_gate)
        {
            if (_waiting.TryGetValue(stream, out var others))
            {
                others.Messages.Enqueue(pending);
                others.Last = pending;
                return pending.Stored.Task;
            }

            _waiting[stream] = new WaitingMessages(pending);
        }

        // Not awaited: it reports each outcome to its caller, and ends when the stream has no message left.
        _ = Task.Run(() => WriteAll(stream));
        return pending.Stored.Task;
    }

    private async Task WriteAll(StreamId stream)
    {
        while (TakeEntry(stream) is { Count: > 0 } entry)
        {
            try
            {
                Activity.Current = entry[0].Trace is { IsStopped: false } trace ? trace : null;
                var write = await Admit(stream, [.. entry.Select(static one => one.Message)], entry[0].AddedAt);
                await services.Write(write, CancellationToken.None);
                entry.ForEach(static pending => pending.Stored.SetResult());
            }
            catch (Exception exception)
            {
                entry.ForEach(pending => pending.Stored.SetException(exception));
            }
        }
    }

    // Returns the write of an entry, once the limits allow it.
    private async ValueTask<StoreWrite> Admit(StreamId stream, StoredMessage[] messages, long? addedAt)
    {
        var value = services.Serializer.SerializeToArray(new StoredEntry(stream, messages));
        var charge = Charge.Of(stream, value.Length);
        var depth = addedAt is null ? 0 : messages.Max(static message => message.Depth);
        var limits = services.Limits;
        while (await (addedAt is null ? limits.TryAdmitDue(queue, stream, charge) : limits.TryAdmit(queue, stream, charge, depth))
            is { } refusal)
        {
            if (depth == 0 || !MayWait(stream, addedAt!.Value))
            {
                services.Metrics.CountRejection(services.Name);
                throw refusal;
            }

            await Task.Delay(PollInterval);
        }

        if (depth > 0)
        {
            _full.TryRemove(stream, out _);
        }

        return StoreWrite.Put(services.Keys.NewEntry(queue, charge), value) with { Claims = [stream.FullKey] };
    }

    private bool MayWait(StreamId stream, long addedAt)
    {
        if (Stopwatch.GetElapsedTime(addedAt) < HandlerWait)
        {
            return !_full.ContainsKey(stream);
        }

        if (_full.Count >= MaxFullStreams)
        {
            _full.Clear();
        }

        _full[stream] = true;
        return false;
    }

    // The messages of an entry have one depth, because the limit depends on it.
    private List<Pending> TakeEntry(StreamId stream)
    {
        lock (_gate)
        {
            var waiting = _waiting[stream].Messages;
            if (!waiting.TryDequeue(out var first))
            {
                _waiting.Remove(stream);
                return [];
            }

            List<Pending> entry = [first];
            var bytes = first.Message.Bytes;
            var depth = first.Message.Depth;
            while (waiting.TryPeek(out var next) && next.Message.Depth == depth && bytes + next.Message.Bytes <= MaxEntryBytes)
            {
                bytes += next.Message.Bytes;
                entry.Add(waiting.Dequeue());
            }

            return entry;
        }
    }

    private sealed class WaitingMessages(Pending first)
    {
        public Queue<Pending> Messages { get; } = new([first]);

        /// <summary>The newest message, also when it is in flight.</summary>
        public Pending Last { get; set; } = first;
    }

    private sealed record Pending(StoredMessage Message)
    {
        public TaskCompletionSource Stored { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Activity? Trace { get; } = Activity.Current;

        public long AddedAt { get; } = Stopwatch.GetTimestamp();
    }
}
