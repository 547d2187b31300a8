using System.Runtime.CompilerServices;
using Granary.Client.Connections;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Client;

/// <summary>One logical watch across any number of reconnections. It delivers each change exactly once and in order.</summary>
internal sealed class Watching(ICalls calls, KeyRange range, WatchOptions options, TimeProvider time)
{
    // A server may not know a token, and that can happen repeatedly while servers join and leave.
    private const int MaxRejections = 3;

    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(20), TimeSpan.FromSeconds(1));

    // Events received but not yet delivered: the rest of their revision may be in the next fragment.
    private readonly List<WatchEvent> _pending = [];

    // The revision to resume from, or 0 if it is not known yet. Every earlier revision has been delivered.
    private long _next = options.StartRevision;

    // The store that the watch belongs to, and the highest revision that it has reported.
    private ulong _cluster = options.KnownCluster;
    private long _highest = options.KnownRevision;
    private int _rejections;
    private bool _hasStarted;

    /// <exception cref="CompactedException">The next revision has been compacted, or the store was reset.</exception>
    /// <exception cref="GranaryException">The user may not watch the range, or the server rejected the watch.</exception>
    public async IAsyncEnumerable<WatchUpdate> Run([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var hasDelivered = false;
        for (var backoff = Delays.First; ; backoff = Delays.Next(backoff))
        {
            if (_next > 0 || await TryReadStartRevision(cancellationToken).ConfigureAwait(false))
            {
                var openedAt = time.GetTimestamp();
                await using var parts = Open(cancellationToken).GetAsyncEnumerator(cancellationToken);
                while (await HasNext(parts, cancellationToken).ConfigureAwait(false))
                {
                    var isCreation = parts.Current.IsCreation;
                    if (isCreation && !await TryConfirmStore(parts.Current, cancellationToken).ConfigureAwait(false))
                    {
                        break;
                    }

                    _highest = Math.Max(_highest, parts.Current.StoreRevision);
                    if (Take(parts.Current) is not { } update)
                    {
                        continue;
                    }

                    _rejections = 0;
                    backoff = isCreation ? backoff : Delays.First;
                    if (update.Events.Count > 0 || (options.ReportProgress && !(hasDelivered && isCreation)))
                    {
                        hasDelivered = true;
                        yield return update;
                    }
                }

                // The pending events are received again when the watch resumes at their revision.
                _pending.Clear();
                backoff = time.GetElapsedTime(openedAt) > Delays.Longest ? Delays.First : backoff;
                Telemetry.Resumed();
                calls.Logger.WatchInterrupted(range, _next);
            }

            await Task.Delay(backoff, time, cancellationToken).ConfigureAwait(false);
        }
    }

    private IAsyncEnumerable<WatchPart> Open(CancellationToken cancellationToken)
    {
        var request = options.Request(range, _next);
        return options.Progress is { } progress
            ? calls.WatchWithProgress(request, progress, cancellationToken)
            : calls.Watch(request, cancellationToken);
    }

    // Reads the revision to start after. The watch's first response cannot supply it, because it may be created after the first changes.
    private async ValueTask<bool> TryReadStartRevision(CancellationToken cancellationToken)
    {
        if (await TryReadHeader(cancellationToken).ConfigureAwait(false) is not { } now)
        {
            return false;
        }

        _cluster = now.ClusterId;
        _highest = now.Revision;
        _next = now.Revision + 1;
        return true;
    }

    // A server accepts a start revision in its future, so after a reset the watch would silently skip changes.
    // Returns false if no server can tell right now.
    private async ValueTask<bool> TryConfirmStore(WatchPart creation, CancellationToken cancellationToken)
    {
        _cluster = _cluster == 0 ? creation.ClusterId : _cluster;
        if (creation.ClusterId != 0 && creation.ClusterId != _cluster)
        {
            throw Reset($"its cluster ID has changed from {_cluster:x} to {creation.ClusterId:x}");
        }

        if (creation.StoreRevision >= _highest || creation.Refusal is not null)
        {
            return true;
        }

        // The member may only be lagging, but a linearizable read never goes back.
        var now = await TryReadHeader(cancellationToken).ConfigureAwait(false);
        if (now?.Revision < _highest)
        {
            throw Reset($"its revision has gone back from {_highest} to {now.Revision}");
        }

        return now is not null;
    }

    private async ValueTask<ResponseHeader?> TryReadHeader(CancellationToken cancellationToken)
    {
        try
        {
            var request = new RangeRequest { Key = range.Key.Wrapped, KeysOnly = true };
            return (await calls.Invoke(UnaryMethods.Range, request, cancellationToken).ConfigureAwait(false)).Header;
        }
        catch (GranaryException exception) when (exception.IsTransient)
        {
            return null;
        }
    }

    private StoreResetException Reset(string change)
    {
        var message = $"The store was restored or replaced: {change}.";
        calls.Logger.StoreWasReset(range, message);
        return new StoreResetException(message);
    }

    // Returns null until at least one revision is complete.
    private WatchUpdate? Take(WatchPart part)
    {
        if (part.CompactRevision != 0)
        {
            throw new CompactedException(part.CompactRevision);
        }

        if (part.Refusal is { } reason)
        {
            throw Failures.OfWatch(reason);
        }

        if (part.IsFragment)
        {
            // Fragments may span many revisions; only the last one can be incomplete.
            _pending.AddRange(part.Events);
            if (_pending.Count == 0 || _pending[0].Revision == _pending[^1].Revision)
            {
                return null;
            }

            var whole = _pending.FindLastIndex(one => one.Revision < _pending[^1].Revision) + 1;
            var complete = _pending.GetRange(0, whole);
            _pending.RemoveRange(0, whole);
            _next = complete[^1].Revision + 1;
            return new WatchUpdate(_next - 1, complete) { ClusterId = _cluster };
        }

        WatchEvent[] events = _pending.Count == 0 ? part.Events : [.. _pending, .. part.Events];
        _pending.Clear();

        // A progress notification means that everything up to its revision was delivered. The creation response implies nothing.
        var revision = events.Length > 0 ? events[^1].Revision : part.IsCreation ? 0 : part.StoreRevision;
        _next = Math.Max(_next, revision + 1);
        return new WatchUpdate(_next - 1, events) { ClusterId = _cluster };
    }

    // Returns false if the stream was interrupted and can be resumed.
    private async ValueTask<bool> HasNext(IAsyncEnumerator<WatchPart> parts, CancellationToken cancellationToken)
    {
        try
        {
            var hasNext = await parts.MoveNextAsync().ConfigureAwait(false);
            _hasStarted |= hasNext;
            return hasNext;
        }
        catch (GranaryException exception) when (!cancellationToken.IsCancellationRequested)
        {
            // The token source may lag behind the expiry of a token that has worked.
            if (_hasStarted && calls.HasTokenSource && exception.StatusCode == StatusCode.Unauthenticated)
            {
                return false;
            }

            var isRejected = exception.StatusCode is StatusCode.Unauthenticated or StatusCode.PermissionDenied;
            var isInterrupted = exception.IsTransient
                || exception.StatusCode is StatusCode.Internal or StatusCode.Unknown or StatusCode.Cancelled
                || (exception.InnerException is RpcException cause && FailureRule.Of(cause).Action == FailureAction.LeaveEndpoint);
            if (isRejected ? ++_rejections < MaxRejections : isInterrupted)
            {
                return false;
            }

            throw;
        }
    }
}
