using Granary.Client;
using Granary.Streams;
using Granary.Streams.Registry;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Streams.Implicit;

/// <summary>Calls an <see cref="IGranarySubscriber"/> with the changes of a key and of the keys below it, in whole revisions.</summary>
internal sealed class ChangesAdapter(IGrainFactory grains, GrainId grain, IGranaryClient client, byte[] key) : ISubscriberAdapter
{
    // The limits of one call, which a single revision may exceed. Orleans rejects a message of more than 100 MB.
    private const int MaxEventsPerCall = 1000;
    private const int MaxBytesPerCall = 8 << 20;

    // The first parts of a large commit. They are acknowledged, but a checkpoint passes a revision only with its last part.
    private readonly List<Commit> _parts = [];

    public async Task Deliver(IReadOnlyList<Commit> commits)
    {
        // An operator may have skipped the rest of that commit.
        _parts.RemoveAll(part => part.Revision != commits[0].Revision);
        var whole = commits.Count(commit => !commits[^1].HasMore || commit.Revision < commits[^1].Revision);
        if (whole > 0)
        {
            var events = _parts.Concat(commits.Take(whole)).SelectMany(static commit => commit.Events).Select(WatchEvent.Of);
            await Call([.. events.Where(change => IsOwn(change.Key))], new GranaryChanges(commits[whole - 1].Revision, [], false));
            _parts.Clear();
        }

        _parts.AddRange(commits.Skip(whole));
    }

    public async Task<long> DeliverCurrent(bool isAfterReset, CancellationToken cancellationToken)
    {
        // The byte after the slash ends the grain's keys. They are sorted by revision, because grains detect duplicates by that.
        var range = KeyRange.Between(key, (byte[])[.. key, (byte)'0']);
        var current = await client.FollowAsync(range, cancellationToken).FirstAsync(cancellationToken);
        var puts = current.Pairs.Values.Where(pair => IsOwn(pair.Key)).OrderBy(static pair => pair.ModRevision)
            .Select(static pair => new WatchEvent { IsDeletion = false, KeyValue = pair });
        await Call([.. puts], new GranaryChanges(current.Revision, [], MayHaveMissed: true) { IsAfterReset = isAfterReset });
        _parts.Clear();
        return current.Revision;
    }

    private bool IsOwn(Bytes changed) => changed.Length == key.Length || changed.Span[key.Length] == '/';

    /// <summary>Passes events in as many calls as their size requires.</summary>
    /// <param name="events">The events, in revision order.</param>
    /// <param name="last">The argument of the last call, without its events.</param>
    private async Task Call(List<WatchEvent> events, GranaryChanges last)
    {
        RequestContext.Set(ISubscriberAdapter.ContextKey, true);
        for (var first = 0; first < events.Count;)
        {
            var end = first;
            for (var bytes = 0L; end < events.Count; end++)
            {
                var isFull = end - first >= MaxEventsPerCall || bytes >= MaxBytesPerCall;
                if (isFull && events[end].Revision != events[end - 1].Revision)
                {
                    break;
                }

                bytes += events[end].Key.Length + events[end].Value.Length + (events[end].Previous?.Value.Length ?? 0);
            }

            var revision = end < events.Count ? events[end - 1].Revision : last.Revision;
            await grains.GetGrain<IGranarySubscriber>(grain).OnChangesAsync(last with { Revision = revision, Events = events[first..end] });
            first = end;
        }
    }
}
