using System.Diagnostics;
using Granary.Orleans.Batching;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>Writes this process's messages to one queue. It is thread-safe.</summary>
/// <remarks>
/// A stream has one write in flight, and the messages that arrive meanwhile form its next entry. So they keep their order even if their
/// producer does not await each, and no two entries of a stream have the same revision.
/// </remarks>
internal sealed class QueueWriter(QueueServices services, int queue)
{
    /// <summary>A dead letter of this size still fits the servers' default limit for a request.</summary>
    public const int MaxMessageBytes = 1 << 20;

    // An entry is delivered again as a whole after a crash.
    private const int MaxEntryBytes = 64 << 10;

    private readonly Lock _gate = new();
    private readonly BacklogLimit _limit = new(services, queue);

    // Has a stream while it is being written.
    private readonly Dictionary<StreamId, Queue<Pending>> _waiting = [];

    /// <summary>Completes when the message is stored.</summary>
    public Task Add(StreamId stream, StoredMessage message)
    {
        if (message.Bytes > MaxMessageBytes)
        {
            throw new ArgumentException(
                $"The items for {stream} have {message.Bytes} bytes, and one call may publish {MaxMessageBytes}. " +
                "Split the batch, or store the data elsewhere and publish a reference.");
        }

        var pending = new Pending(message, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        lock (_gate)
        {
            if (_waiting.TryGetValue(stream, out var others))
            {
                others.Enqueue(pending);
                return pending.Stored.Task;
            }

            _waiting[stream] = new Queue<Pending>([pending]);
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
                var value = services.Serializer.SerializeToArray(new StoredEntry(stream, [.. entry.Select(static one => one.Message)]));
                var key = services.Keys.NewEntry(queue, value.Length);
                Activity.Current = entry[0].Trace is { IsStopped: false } trace ? trace : null;
                await _limit.Admit(QueueKeys.BacklogBytesOf(key), stream);
                await services.Write(StoreWrite.Put(key, value), CancellationToken.None);
                entry.ForEach(static pending => pending.Stored.SetResult());
            }
            catch (Exception exception)
            {
                entry.ForEach(pending => pending.Stored.SetException(exception));
            }
        }
    }

    private List<Pending> TakeEntry(StreamId stream)
    {
        lock (_gate)
        {
            var waiting = _waiting[stream];
            List<Pending> entry = [];
            var bytes = 0;
            while (waiting.TryPeek(out var next) && (entry.Count == 0 || bytes + next.Message.Bytes <= MaxEntryBytes))
            {
                bytes += next.Message.Bytes;
                entry.Add(waiting.Dequeue());
            }

            if (entry.Count == 0)
            {
                _waiting.Remove(stream);
            }

            return entry;
        }
    }

    private sealed record Pending(StoredMessage Message, TaskCompletionSource Stored)
    {
        public Activity? Trace { get; } = Activity.Current;
    }
}
