using Granary.Orleans.Queues.Handlers;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Agent;

/// <summary>The undelivered messages of one stream, and how far each subscriber has come. It runs in the pulling agent's turns.</summary>
internal sealed class StreamBacklog(StreamId stream, QueueCache cache)
{
    // A stream whose first message has stayed for this many checks is woken, in case the agent has stopped a cursor after an error.
    private const int ChecksPerWake = 10;

    private readonly List<BacklogCursor> _cursors = [];

    // By position, from the first up to the end.
    private readonly Dictionary<long, QueuedMessage> _messages = [];

    // By subscription, the first message that it has not taken. This outlasts the cursors, and comes from checkpoints and tokens too.
    private readonly Dictionary<Guid, long> _progress = [];
    private List<Acknowledgement>? _acknowledgements;
    private long _first;

    // The subscribers that the agent has found have taken all messages before this one. Those from the first on wait for an absent class.
    private long _taken;
    private long _end;

    private long _firstAtCheck = -1;
    private long _endAtCheck;
    private int _stalledChecks;
    private bool _hasCheckpoint;
    private bool _hasUnsavedProgress;

    public StreamId Stream => stream;

    public QueueCache Cache => cache;

    public QueuedMessage? First => MessageAt(_first);

    public bool HasCursors => _cursors.Count > 0;

    /// <summary>The result of the agent's last lookup; null before the first.</summary>
    public AgentStream? Found { get; set; }

    /// <summary>Whether the agent has nothing to deliver.</summary>
    public bool IsIdle => _taken == _end;

    public bool IsUnused => _messages.Count + _cursors.Count == 0;

    public QueuedMessage? MessageAt(long position) => _messages.GetValueOrDefault(position);

    public void Add(QueuedMessage message) => _messages.Add(_end++, message);

    public BacklogCursor OpenCursor(bool atFirst)
    {
        _cursors.Add(new BacklogCursor(this, atFirst ? _first : _end));
        _taken = Math.Min(_taken, _cursors[^1].Position);
        return _cursors[^1];
    }

    public void Close(BacklogCursor cursor)
    {
        // This includes the cursor that the agent holds during a lookup, whose result it discards if a subscriber leaves meanwhile.
        _cursors.Remove(cursor);
        cache.Review(this);
        if (_cursors.Count == 0 && !IsIdle)
        {
            cache.Wake(this);
        }
    }

    public bool HasTaken(Guid subscription, long position) => _progress.GetValueOrDefault(subscription) > position;

    /// <summary>Whether the grain of a delivery has handled its message through another of its subscriptions.</summary>
    public bool IsHandledOtherwise(Delivery delivery) => delivery.Message.Addressee is null && _cursors.Exists(other =>
        other.Subscriber == delivery.Cursor.Subscriber && other.HandledFrom <= delivery.Position && other.Position > delivery.Position);

    /// <summary>Records that a subscription needs no message before a position. Returns the first one that it needs.</summary>
    public long Advance(Guid subscription, long position)
    {
        var known = _progress.GetValueOrDefault(subscription);
        if (position <= known)
        {
            return known;
        }

        _progress[subscription] = position;
        _hasUnsavedProgress = true;
        return position;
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

    /// <summary>Removes the messages that every subscriber has taken. The caller knows that each subscriber has a cursor.</summary>
    public void Settle()
    {
        _taken = _end;
        foreach (var cursor in _cursors)
        {
            _taken = Math.Min(_taken, cursor.Position);
        }

        var mayRemove = _first < _taken && Found is { } found && cache.Absent.MissingFrom(found) is null;
        RemoveBefore(mayRemove ? _taken : _first, mayRemove ? cache.Absent.AbandonmentOf(Found!) : null);
    }

    /// <summary>Makes dead letters of all messages.</summary>
    public void SetAllAside(string reason)
    {
        _taken = _end;
        RemoveBefore(_end, reason);
    }

    public void Restore(StoredCheckpoint checkpoint, Acknowledgement? acknowledgement)
    {
        // If the stream has drained meanwhile, the review deletes the key.
        cache.Review(this);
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

    /// <summary>Runs once a second while the stream has messages. A stream whose subscribers keep up needs no checkpoint.</summary>
    public void Check()
    {
        if (_first < _endAtCheck)
        {
            SaveCheckpoint();
        }

        _stalledChecks = _first == _firstAtCheck && !IsIdle ? _stalledChecks + 1 : 0;
        if (_stalledChecks % ChecksPerWake == ChecksPerWake - 1)
        {
            cache.Wake(this);
        }

        _firstAtCheck = _first;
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
            cache.Cleanup.Save(new StoredCheckpoint(stream, [.. positions]));
        }
    }

    private void RemoveBefore(long position, string? reason)
    {
        for (; _first < position; _first++)
        {
            _messages.Remove(_first, out var message);
            if (reason is not null || (message!.Addressee is { } addressee && !HasTaken(addressee, _first)))
            {
                cache.Cleanup.SetAside(message!, reason ?? "The subscription no longer exists.");
            }

            cache.Complete(message!, isLastOfStream: _messages.Count == 0);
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
        _acknowledgements?.FindAll(isUnneeded).ForEach(one => cache.Cleanup.Delete(stream, one.Key));
        _acknowledgements?.RemoveAll(isUnneeded);
    }

    private void DeleteCheckpoint()
    {
        if (_hasCheckpoint)
        {
            _hasCheckpoint = false;
            cache.Cleanup.DeleteCheckpoint(stream);
        }
    }
}
