using Granary.Nemesis.Tests.Histories;

namespace Granary.Nemesis.Tests.Load;

/// <summary>Every event of the store, from whichever member delivers it first. It is thread-safe.</summary>
/// <remarks>Each stream starts no later than <see cref="LastRevision"/> plus one, so the log has a gap only if a stream has one.</remarks>
internal sealed class EventLog(SizeModel size)
{
    private readonly List<Change> _changes = [];
    private long _lastRevision = 1;

    /// <summary>The load never compacts beyond it, so that the next event and its previous value remain available.</summary>
    public long LastRevision => Volatile.Read(ref _lastRevision);

    public IReadOnlyList<Change> Changes
    {
        get
        {
            lock (_changes)
            {
                return [.. _changes];
            }
        }
    }

    /// <summary>Adds the revisions of a watch response that are new.</summary>
    public void Add(IReadOnlyList<Change> response)
    {
        lock (_changes)
        {
            foreach (var change in response.Where(change => change.Revision > _lastRevision))
            {
                _changes.Add(change);
                size.Add(change);
            }

            Volatile.Write(ref _lastRevision, Math.Max(_lastRevision, response[^1].Revision));
        }
    }
}
