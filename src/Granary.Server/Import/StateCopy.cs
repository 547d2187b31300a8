using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Granary.Server.Commands;
using Granary.Snapshots;
using Granary.Storage.Copies;
using Grpc.Core;
using KeyValue = Granary.Protos.KeyValue;

namespace Granary.Server.Import;

/// <summary>
/// Copies a running server's state and history with calls that, unlike a snapshot, can resume after a lost connection. It reads all key-values at the compacted
/// revision while a watch delivers every later change, then the leases and alarms.
/// </summary>
internal sealed class StateCopy
{
    private readonly RemoteServer _source;
    private readonly CopyLoad _load;
    private readonly OutageRetries _retries;
    private readonly IWorkProgress _progress;

    private StateCopy(RemoteServer source, CopyLoad load, OutageRetries retries, IWorkProgress progress)
    {
        _source = source;
        _load = load;
        _retries = retries;
        _progress = progress;
    }

    /// <summary>Copies the server's state up to its current revision.</summary>
    /// <exception cref="GranaryException">The server returned an error, or cannot be reached for too long.</exception>
    /// <exception cref="SourceCompactedException">The server has compacted what was still to be fetched.</exception>
    public static async Task<RestoredCounts> Run(
        RemoteServer source, CopyLoad load, IWorkProgress progress, TimeProvider time, CancellationToken cancellationToken)
    {
        var copy = new StateCopy(source, load, new OutageRetries(source.Address, time), progress);
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var compacted = await copy.Try(() => CompactedRevision.Find(source, ends.Token), ends.Token);
        var (revision, count) = await copy.Try(() => KeyPages.Count(source, ends.Token), ends.Token);
        var history = new HistoryFetch(source, load, Math.Max(1, compacted), revision, copy._retries);
        var following = history.Run(progress.Begin("fetching changes", revision - compacted), ends.Token);
        var copying = copy.Run(history, compacted, count, ends.Token);
        try
        {
            // Changes are followed until the copy has enough of them: before that this ends only by failing.
            await await Task.WhenAny(copying, following);
        }
        finally
        {
            await ends.CancelAsync();
            await Task.WhenAll(copying, following).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return (await copying)(cancellationToken);
    }

    private async Task<Func<CancellationToken, RestoredCounts>> Run(HistoryFetch history, long compacted, long count, CancellationToken cancellationToken)
    {
        await FetchKeyValues(compacted, _progress.Begin("fetching keys", count), cancellationToken);
        var (revision, leases) = await FetchLeases(history, cancellationToken);
        var alarms = await Try(
            async () => (await _source.Calls.Invoke(UnaryMethods.Alarm, new AlarmRequest(), cancellationToken)).Alarms, cancellationToken);
        var authRevision = await Try(() => FindAuthRevision(cancellationToken), cancellationToken);
        return stop => _load.Complete(revision, leases, alarms, authRevision, bytes => _progress.Begin("loading changes", bytes), stop);
    }

    private async Task FetchKeyValues(long compacted, Action<long> fetched, CancellationToken cancellationToken)
    {
        _load.BeginKeyValues(ByteString.Empty, compacted);
        if (compacted < 0)
        {
            // The source was never compacted, so the watch delivers every change.
            return;
        }

        var pages = new KeyPages(_source);
        while (!pages.IsAtEnd)
        {
            IReadOnlyList<KeyValue> page;
            try
            {
                page = await Try(() => pages.Next(compacted, cancellationToken), cancellationToken);
            }
            catch (CompactedException)
            {
                // Read the remaining keys at a later revision. The watch has delivered the changes in between.
                compacted = await Try(() => CompactedRevision.Find(_source, cancellationToken), cancellationToken);
                _load.BeginKeyValues(pages.First, compacted);
                continue;
            }

            foreach (var keyValue in page)
            {
                _load.AddKeyValue(keyValue);
            }

            fetched(page.Count);
        }
    }

    /// <summary>
    /// Waits for all changes so far, and returns their last revision and the TTL of each lease that existed at that revision. A lease that has disappeared does
    /// not matter if its keys were deleted before that revision.
    /// </summary>
    private async Task<(long Revision, Dictionary<long, long> Leases)> FetchLeases(HistoryFetch history, CancellationToken cancellationToken)
    {
        history.TakeLeases();
        var listed = await Try(
            async () => (await _source.Calls.Invoke(UnaryMethods.LeaseLeases, new LeaseLeasesRequest(), cancellationToken)).Leases,
            cancellationToken);
        var leases = new LeaseTimes(_source, _retries);
        await leases.Fetch(listed.Select(static lease => lease.ID), cancellationToken);
        while (true)
        {
            var (revision, _) = await Try(() => KeyPages.Count(_source, cancellationToken), cancellationToken);
            await history.WaitFor(revision, cancellationToken);

            // A lease that a change referred to may have disappeared after this revision. If so, retry at a later one.
            if (await leases.Fetch(history.TakeLeases(), cancellationToken))
            {
                return (revision, leases.Found);
            }
        }
    }

    private async Task<ulong> FindAuthRevision(CancellationToken cancellationToken)
    {
        try
        {
            return (await _source.Calls.Invoke(UnaryMethods.AuthStatus, new AuthStatusRequest(), cancellationToken)).AuthRevision;
        }
        catch (GranaryException exception) when (exception.StatusCode == StatusCode.Unimplemented)
        {
            return 1;
        }
    }

    private Task<T> Try<T>(Func<Task<T>> call, CancellationToken cancellationToken) => _retries.Run(call, cancellationToken);
}
