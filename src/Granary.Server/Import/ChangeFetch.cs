using Google.Protobuf;
using Granary.Client;
using Granary.Protos;
using Granary.Server.Commands;
using Granary.Snapshots;
using Grpc.Core;

namespace Granary.Server.Import;

/// <summary>
/// Fetches a server's changes between two revisions with a watch. After a lost connection it resumes after the last event received, even in the middle of a
/// revision.
/// </summary>
/// <param name="source">The server.</param>
/// <param name="spool">Receives the changes.</param>
/// <param name="first">The first revision to fetch.</param>
/// <param name="last">The last revision to fetch.</param>
/// <param name="retries">Resumes the watch after a lost connection.</param>
internal sealed class ChangeFetch(RemoteServer source, ChangeSpool spool, long first, long last, OutageRetries retries)
{
    private static readonly ByteString All = ByteString.CopyFrom(0);
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private readonly List<(long Revision, TaskCompletionSource Reached)> _waiting = [];
    private HashSet<long> _leases = [];

    // The last event received: its revision, its sub-revision, and whether more events of that revision will follow.
    private long _revision = first - 1;
    private int _sub;
    private bool _isPartial;

    // All changes up to this revision have been received.
    private long _reached = first - 1;

    /// <summary>Fetches until it has the last revision, or is canceled.</summary>
    /// <param name="progress">Called with the number of revisions received since the previous call.</param>
    /// <param name="cancellationToken">A token that stops the fetch.</param>
    /// <exception cref="SourceCompactedException">The source has compacted the next revision.</exception>
    public async Task Run(Action<long> progress, CancellationToken cancellationToken)
    {
        try
        {
            await retries.Run<int>(() => Watch(progress, cancellationToken), cancellationToken);
        }
        catch (Exception exception) when (exception is OperationCanceledException or GranaryException && cancellationToken.IsCancellationRequested)
        {
            // Cancellation means that enough has been fetched.
        }
    }

    /// <summary>Waits until all changes up to a revision have been received.</summary>
    public async Task WaitFor(long revision, CancellationToken cancellationToken)
    {
        var reached = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            if (_reached >= revision)
            {
                return;
            }

            _waiting.Add((revision, reached));
        }

        await reached.Task.WaitAsync(cancellationToken);
    }

    /// <summary>The leases that changes have referred to since the previous call.</summary>
    public HashSet<long> TakeLeases()
    {
        lock (_gate)
        {
            (var taken, _leases) = (_leases, []);
            return taken;
        }
    }

    private async Task<int> Watch(Action<long> progress, CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var start = _isPartial ? _revision : _revision + 1;
        var skip = _isPartial ? _sub + 1 : 0;
        var request = new WatchCreateRequest { Key = All, RangeEnd = All, StartRevision = start, Fragment = true };
        var requesting = Task.CompletedTask;
        try
        {
            await foreach (var response in source.Calls.Watch(request, requests => requesting = RequestProgress(requests, stop.Token), stop.Token))
            {
                if (response.Refusal is { } reason)
                {
                    throw response.CompactRevision > 0 ? new SourceCompactedException() : new GranaryException(reason, StatusCode.Aborted, mayHaveHappened: false);
                }

                retries.Responded();
                Take(response, ref skip, progress);
                if (_reached >= last)
                {
                    return 0;
                }
            }
        }
        finally
        {
            await stop.CancelAsync();
            await requesting;
        }

        throw new GranaryException("the watch ended", StatusCode.Unavailable, mayHaveHappened: false);
    }

    private void Take(WatchPart response, ref int skip, Action<long> progress)
    {
        var before = _revision;
        var isPastLast = false;
        foreach (var change in response.Events)
        {
            if (skip > 0)
            {
                skip--;
                continue;
            }

            if (change.Revision > last)
            {
                // No later revision can contain a change to fetch.
                _revision = last;
                isPastLast = true;
                break;
            }

            _sub = change.Revision == _revision ? _sub + 1 : 0;
            _revision = change.Revision;
            spool.Add(change.ToMessage(), _sub);
        }

        if (response.Events.Length > 0)
        {
            _isPartial = response.IsFragment && !isPastLast;
        }

        progress(_revision - before);
        lock (_gate)
        {
            foreach (var change in response.Events)
            {
                if (change.KeyValue.LeaseId != 0)
                {
                    _leases.Add(change.KeyValue.LeaseId);
                }
            }

            // A response without events is a progress notification. etcd before 3.5.8 sends it too early, so it is trusted only for the first revision.
            var reached = response.Events.Length > 0 ? _revision - (_isPartial ? 1 : 0) : response.IsCreation ? 0 : Math.Min(first, response.StoreRevision);
            _reached = Math.Max(_reached, reached);
            _waiting.RemoveAll(one => one.Revision <= _reached && one.Reached.TrySetResult());
        }
    }

    // The first revision may have no event left, in which case only a progress notification shows that it was reached.
    private async Task RequestProgress(IClientStreamWriter<WatchRequest> requests, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(ProgressInterval);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                bool isWaiting;
                lock (_gate)
                {
                    isWaiting = _waiting.Any(one => one.Revision <= first);
                }

                if (isWaiting)
                {
                    await requests.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() }, cancellationToken);
                }
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RpcException or InvalidOperationException)
        {
            // The watch has ended, and reports the reason itself.
        }
    }
}
