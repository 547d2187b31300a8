using Granary.Client;
using Granary.Protos;
using Granary.Server.Commands;
using Grpc.Core;
using KeyRange = Granary.Mvcc.Keys.KeyRange;

namespace Granary.Server.Import;

/// <summary>Watches the source and applies its changes to the target, with one txn for one or more revisions.</summary>
internal sealed class ChangeMirror(RemoteServer source, KeyRange keys, TargetWriter writer)
{
    /// <summary>The revision of the source up to which the target has every change.</summary>
    public long Revision { get; set; }

    /// <summary>Applies the changes after <see cref="Revision"/> until the source ends the watch.</summary>
    /// <exception cref="SourceCompactedException">The source has compacted the next revision.</exception>
    /// <exception cref="LeaseExpiredException">A lease has expired in the target.</exception>
    public async Task Run(CancellationToken cancellationToken)
    {
        var watch = new WatchCreateRequest { Key = keys.Start, RangeEnd = keys.End, StartRevision = Revision + 1 };
        await foreach (var response in source.Calls.Watch(watch, cancellationToken))
        {
            if (response.Refusal is { } reason)
            {
                throw response.CompactRevision > 0 ? new SourceCompactedException() : new GranaryException(reason, StatusCode.Unavailable, mayHaveHappened: false);
            }

            if (response.Events is [.., var last])
            {
                await Apply(response.Events, cancellationToken);
                Revision = last.Revision;
            }
        }
    }

    // A revision that fits into a txn is never split, so readers of the target see it atomically.
    private async Task Apply(WatchEvent[] events, CancellationToken cancellationToken)
    {
        foreach (var revision in events.GroupBy(static change => change.Revision, static change => change.ToMessage()))
        {
            var bytes = revision.Sum(static change => change.Kv.Key.Length + change.Kv.Value.Length);
            if (revision.Any(change => writer.Holds(change.Kv.Key)) || writer.MustFlushBefore(revision.Count(), bytes))
            {
                await writer.Flush(cancellationToken);
            }

            foreach (var change in revision)
            {
                await (change.Type == Event.Types.EventType.Delete ? writer.Delete(change.Kv.Key, cancellationToken) : writer.Put(change.Kv, cancellationToken));
            }
        }

        await writer.Flush(cancellationToken);
    }
}
