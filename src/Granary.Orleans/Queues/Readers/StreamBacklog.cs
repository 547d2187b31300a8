using Granary.Orleans.Queues.Handlers;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Readers;

/// <summary>The undelivered messages of one stream, and how far each subscriber has come.</summary>
internal sealed class StreamBacklog(StreamId stream, QueueReader reader)
{
    // By position, from the first up to the end.
    private readonly Dictionary<long, QueuedMessage> _messages = [];

    // By subscription, the first message that it has not taken. This outlasts its loop, and comes from checkpoints and tokens too.
    private readonly Dictionary<Guid, long> _progress = [];
    private List<Acknowledgement>? _acknowledgements;
    private long _first;
    private long _end;
    private long _endAtCheck;
    private bool _hasCheckpoint;
    private bool _hasUnsavedProgress;

    public StreamId Stream => stream;

    public QueuedMessage? First => MessageAt(_first);

    /// <summary>The position of the next message that arrives.</summary>
    public long End => _end;

    public QueuedMessage? MessageAt(long position) => _messages.GetValueOrDefault(position);

    public void Add(QueuedMessage message) => _messages.Add(_end++, message);

    /// <summary>Returns the position of the first message that a subscription needs.</summary>
    public long PositionOf(Guid subscription) => Math.Max(_first, _progress.GetValueOrDefault(subscription));

    /// <summary>Records that a subscription needs no message before a position.</summary>
    public void Advance(Guid subscription, long position)
    {
        if (position > PositionOf(subscription))
        {
            _progress[subscription] = position;
            _hasUnsavedProgress = true;
        }
    }

    /// <summary>Finds the message that has the item with this token.</summary>
    /// <remarks>
    /// A token counts only if its item is in the backlog. Entries are deleted in order, so an earlier token skips nothing anyway, and one
    /// from another provider or store must not. Only a revision that a restored store has given to this very stream again is mistaken.
    /// </remarks>
    public long? PositionOf(long revision, int index)
    {
        var low = _first;
        var high = _end - 1;
        while (low <= high)
        {
            var middle = low + ((high - low) / 2);
            var message = _messages[middle];
            var offset = index - message.Token.EventIndex;
            var order = revision != message.Token.SequenceNumber ? revision.CompareTo(message.Token.SequenceNumber) : Math.Min(offset, 0);
            if (order == 0 && offset < message.Stored.Count)
            {
                return middle;
            }

            if (order < 0)
            {
                high = middle - 1;
            }
            else
            {
                low = middle + 1;
            }
        }

        return null;
    }

    public void Restore(StoredCheckpoint checkpoint, Acknowledgement? acknowledgement)
    {
        if (acknowledgement is null)
        {
            _hasCheckpoint = true;
        }
        else
        {
            DeleteAcknowledgements(earlier => earlier.Subscription == acknowledgement.Subscription && earlier.Key < acknowledgement.Key);
            _acknowledgements ??= [];
            _acknowledgements.Add(acknowledgement);
        }

        foreach (var stored in checkpoint.Positions)
        {
            if (PositionOf(stored.Revision, stored.Index) is { } position)
            {
                Advance(stored.Subscription, position + 1);
            }
        }
    }

    /// <summary>Runs once a second. A stream whose subscribers keep up needs no checkpoint.</summary>
    public void SaveCheckpointIfBehind()
    {
        if (_first < _endAtCheck)
        {
            SaveCheckpoint();
        }

        _endAtCheck = _end;
    }

    /// <summary>Stores the positions of the subscribers that are ahead, so that the next silo does not repeat their items.</summary>
    public void SaveCheckpoint()
    {
        if (!_hasUnsavedProgress)
        {
            return;
        }

        _hasUnsavedProgress = false;
        List<StoredPosition> positions = [];
        foreach (var (subscription, position) in _progress)
        {
            if (MessageAt(position - 1) is { Token: var token })
            {
                positions.Add(new StoredPosition(subscription, token.SequenceNumber, token.EventIndex));
            }
            else
            {
                _progress.Remove(subscription);
            }
        }

        if (positions.Count > 0)
        {
            _hasCheckpoint = true;
            reader.Cleanup.Save(new StoredCheckpoint(stream, [.. positions]));
        }
    }

    /// <summary>Deletes the messages before a position, and the checkpoint and the acknowledgements that only they need.</summary>
    /// <param name="position">The first message that stays.</param>
    /// <param name="reason">Why they become dead letters, or null.</param>
    public void RemoveBefore(long position, string? reason)
    {
        for (; _first < position; _first++)
        {
            _messages.Remove(_first, out var message);
            if (reason is not null || (message!.Addressee is { } addressee && PositionOf(addressee) == _first))
            {
                reader.Cleanup.SetAside(message!, reason ?? "The subscription no longer exists.");
            }

            reader.Complete(message!, isLastOfStream: _messages.Count == 0);
        }

        // An acknowledgement must outlast its entry, and a stream's keys are deleted in order.
        if (_acknowledgements is { Count: > 0 })
        {
            var oldestEntry = First?.Token.SequenceNumber ?? long.MaxValue;
            DeleteAcknowledgements(one => one.Item.Revision < oldestEntry);
        }

        if (_first == _end)
        {
            _progress.Clear();
            DeleteCheckpoint();
        }
    }

    private void DeleteAcknowledgements(Predicate<Acknowledgement> isUnneeded)
    {
        _acknowledgements?.FindAll(isUnneeded).ForEach(one => reader.Cleanup.Delete(stream, one.Key));
        _acknowledgements?.RemoveAll(isUnneeded);
    }

    private void DeleteCheckpoint()
    {
        if (_hasCheckpoint)
        {
            _hasCheckpoint = false;
            reader.Cleanup.DeleteCheckpoint(stream);
        }
    }
}
