using System.Runtime.ExceptionServices;
using Granary.Protos;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Scans;

namespace Granary.Streams.Reading;

/// <summary>Reads the first events of a <see cref="CatchUpPass"/> on two threads, up to the limits of one cursor.</summary>
/// <remarks>
/// An event takes two lookups, and writers use every CPU, so one thread would hardly gain on them. Both threads take the next change under
/// a lock, which keeps the order, and read its event outside it. The pass waits for a lookup that the second thread has started, but
/// never for that thread to start, because all scan threads may be running passes.
/// </remarks>
/// <param name="changes">The changes in order. The caller disposes of it.</param>
/// <param name="limits">The limits of the pass.</param>
/// <param name="needsPrevious">Whether a change's event needs its previous version; null if it is not needed. Calls do not overlap.</param>
/// <param name="read">Reads an event, with or without that version.</param>
internal sealed class ReadAhead(
    IEnumerator<StoredEvent> changes, PassLimits limits, Func<StoredEvent, bool?> needsPrevious, Func<StoredEvent, bool, Event> read)
{
    // A shorter pass is not worth waking a thread.
    private const int BytesBeforeSecondThread = 32 << 10;

    // Held by the second thread while it works.
    private readonly Lock _helping = new();

    // Guards the changes, and the fields below.
    private readonly Lock _gate = new();
    private readonly List<(StoredEvent Change, Event? Event)> _taken = [];
    private int _startedReads;
    private int _finishedReads;
    private long _bytes;
    private bool _hasSecondThread;
    private bool _isDone;
    private ExceptionDispatchInfo? _failure;

    /// <summary>Returns all changes, the first ones with their events. The second thread has ended before the first is returned.</summary>
    public IEnumerable<(StoredEvent Change, Event? Event)> Run()
    {
        ReadUntilDone();
        lock (_helping)
        {
            _failure?.Throw();
        }

        foreach (var taken in _taken)
        {
            yield return taken;
        }

        while (changes.MoveNext())
        {
            yield return (changes.Current, null);
        }
    }

    private void Help()
    {
        lock (_helping)
        {
            ReadUntilDone();
        }
    }

    private void ReadUntilDone()
    {
        try
        {
            while (TakeNext() is var (index, change, withPrevious))
            {
                Store(index, change, read(change, withPrevious));
            }
        }
        catch (Exception exception)
        {
            // After a failure the changes appear to have ended, so the pass must fail too.
            lock (_gate)
            {
                _isDone = true;
                _failure ??= ExceptionDispatchInfo.Capture(exception);
            }
        }
    }

    private (int Index, StoredEvent Change, bool WithPrevious)? TakeNext()
    {
        lock (_gate)
        {
            while (!_isDone && !HasReachedLimit() && changes.MoveNext())
            {
                var change = changes.Current;
                _taken.Add((change, null));
                if (needsPrevious(change) is { } withPrevious)
                {
                    _startedReads++;
                    return (_taken.Count - 1, change, withPrevious);
                }
            }

            _isDone = true;
            return null;
        }
    }

    // A read in progress counts with the average size. Otherwise each pass would read one event that it does not use.
    private bool HasReachedLimit()
    {
        var expectedBytes = _bytes * _startedReads / Math.Max(1, _finishedReads);
        return expectedBytes >= limits.Bytes || _startedReads >= limits.Revisions || _taken.Count >= limits.Changes;
    }

    private void Store(int index, StoredEvent change, Event result)
    {
        lock (_gate)
        {
            _taken[index] = (change, result);
            _finishedReads++;
            _bytes += EventSize.Of(result);
            if (!_hasSecondThread && _bytes >= BytesBeforeSecondThread)
            {
                _hasSecondThread = true;

                // Not awaited: if it starts after the pass, it finds nothing to do.
                _ = ScanThreads.Steps.Run(Help, CancellationToken.None);
            }
        }
    }
}
