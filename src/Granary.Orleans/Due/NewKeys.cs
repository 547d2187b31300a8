using System.Threading.Channels;
using Granary.Client;

namespace Granary.Orleans.Due;

/// <summary>Follows the puts of due keys for a <see cref="DueReader"/>, and knows when that must read next.</summary>
/// <param name="prefix">The prefix of the keys.</param>
/// <param name="revision">The revision after which it starts.</param>
internal sealed class NewKeys(Bytes prefix, long revision)
{
    private readonly Lock _gate = new();
    private readonly Channel<bool> _earlierTimes = NewSignal();
    private readonly Channel<bool> _updates = NewSignal();

    // The new keys before the end of the last read, which may have missed them.
    private readonly List<KeyValue> _late = [];
    private Bytes _readEnd;
    private long _revision = revision;
    private DateTime _nextTime;

    /// <summary>No unread key is due before this time.</summary>
    public DateTime NextTime
    {
        get
        {
            lock (_gate)
            {
                return _late is [] ? _nextTime : DateTime.MinValue;
            }
        }
    }

    public static Channel<bool> NewSignal() =>
        Channel.CreateBounded<bool>(new BoundedChannelOptions(capacity: 1) { FullMode = BoundedChannelFullMode.DropWrite });

    public async Task Watch(IGranaryClient client, CancellationToken cancellationToken)
    {
        var options = new WatchOptions { StartRevision = _revision + 1, ExcludeDeletions = true };
        await foreach (var update in client.WatchAsync(KeyRange.Prefix(prefix), options, cancellationToken))
        {
            lock (_gate)
            {
                foreach (var added in update.Events.Select(static change => change.KeyValue))
                {
                    _revision = added.ModRevision;
                    if (added.Key < _readEnd)
                    {
                        _late.Add(added);
                        _earlierTimes.Writer.TryWrite(true);
                    }
                    else
                    {
                        Expect(TimeText.Parse(prefix, added.Key));
                    }
                }
            }

            _updates.Writer.TryWrite(true);
        }
    }

    /// <summary>Completes when <see cref="NextTime"/> may have become earlier.</summary>
    public Task WaitForChange(CancellationToken cancellationToken) => _earlierTimes.Reader.ReadAsync(cancellationToken).AsTask();

    /// <summary>The reader is about to read all keys before one, and the time of the next.</summary>
    public void BeginRead(Bytes end)
    {
        lock (_gate)
        {
            (_readEnd, _nextTime) = (end, DateTime.MaxValue);
        }
    }

    public void Expect(DateTime time)
    {
        lock (_gate)
        {
            if (time < _nextTime)
            {
                _nextTime = time;
                _earlierTimes.Writer.TryWrite(true);
            }
        }
    }

    /// <summary>Returns the keys that a read may have missed, with all that were stored before the put of a revision.</summary>
    public async Task<KeyValue[]> TakeLate(long put, CancellationToken cancellationToken)
    {
        while (true)
        {
            lock (_gate)
            {
                if (_revision >= put)
                {
                    KeyValue[] late = [.. _late];
                    _late.Clear();
                    return late;
                }
            }

            await _updates.Reader.ReadAsync(cancellationToken);
        }
    }
}
