using System.Runtime.CompilerServices;
using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Granary.Server.Commands;
using Grpc.Core;
using KeyRange = Granary.Mvcc.Keys.KeyRange;

namespace Granary.Server.Import;

/// <summary>Watches the source and applies its changes to the target, with one txn for one or more revisions.</summary>
internal sealed class ChangeMirror(RemoteServer source, KeyRange keys, TargetWriter writer, TimeProvider time)
{
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan FinalCheckTimeout = TimeSpan.FromSeconds(3);

    private bool _requestsProgress;

    /// <summary>The revision of the source up to which the target has every change.</summary>
    public long Revision { get; set; }

    /// <summary>Applies the changes after <see cref="Revision"/> until the source ends the watch.</summary>
    /// <exception cref="SourceCompactedException">The source has compacted the next revision.</exception>
    /// <exception cref="LeaseExpiredException">A lease has expired in the target.</exception>
    public async Task Run(CancellationToken cancellationToken)
    {
        _requestsProgress = keys != KeyRange.All && await ProgressRequests.AreReliable(source.Calls, cancellationToken);
        await foreach (var (events, revision) in Watch(cancellationToken))
        {
            if (events.Length > 0)
            {
                await Apply(events, cancellationToken);
            }

            Revision = revision;
        }
    }

    /// <summary>Advances <see cref="Revision"/> over the source's latest revisions that changed only other keys. Writes nothing.</summary>
    public async Task SkipUnrelatedRevisions()
    {
        if (!_requestsProgress)
        {
            return;
        }

        using var timeout = new CancellationTokenSource(FinalCheckTimeout, time);
        try
        {
            var (current, _) = await KeyPages.Count(source, new KeyRange(keys.Start, ByteString.Empty), timeout.Token);
            await using var changes = Watch(timeout.Token).GetAsyncEnumerator(timeout.Token);
            while (Revision < current && await changes.MoveNextAsync() && changes.Current.Events is [])
            {
                Revision = changes.Current.Revision;
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or GranaryException or SourceCompactedException)
        {
            // The earlier revision is still true.
        }
    }

    /// <summary>Returns the events after <see cref="Revision"/> in batches, possibly empty, with the revision that each reaches.</summary>
    private async IAsyncEnumerable<(WatchEvent[] Events, long Revision)> Watch([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var watch = new WatchCreateRequest { Key = keys.Start, RangeEnd = keys.End, StartRevision = Revision + 1 };
        var requesting = Task.CompletedTask;
        try
        {
            await foreach (var response in source.Calls.Watch(watch, _requestsProgress ? RequestProgress : null, stop.Token))
            {
                if (response.Refusal is { } reason)
                {
                    throw response.CompactRevision > 0
                        ? new SourceCompactedException()
                        : new GranaryException(reason, StatusCode.Unavailable, mayHaveHappened: false);
                }

                if (response.Events is [.., var last])
                {
                    yield return (response.Events, last.Revision);
                }
                else if (_requestsProgress && !response.IsCreation && response.StoreRevision > Revision)
                {
                    yield return ([], response.StoreRevision);
                }
            }
        }
        finally
        {
            // A request fails only with its watch, which reports the reason itself.
            await stop.CancelAsync();
            await requesting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        void RequestProgress(IClientStreamWriter<WatchRequest> requests) =>
            requesting = ProgressRequests.Send(requests, ProgressInterval, time, stop.Token);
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
