using System.Runtime.CompilerServices;
using Google.Protobuf;
using Google.Protobuf.Collections;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Server.Commands;
using Grpc.Core;

namespace Granary.Server.Import;

/// <summary>
/// Mirrors the keys of one running server to another. It first compares both, at one revision of the source, and writes the differences, so an interrupted run
/// resumes where it stopped. It then follows the source with a watch, with one txn for one or more revisions.
/// </summary>
internal sealed class LiveImport(EtcdEndpoint source, EtcdEndpoint target, bool delete, TimeProvider time)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LeaseInterval = TimeSpan.FromSeconds(1);

    private const string LeaseEnded = "a lease has expired in the target but not in the source";

    private static readonly ByteString All = ByteString.CopyFrom(0);

    private readonly TargetWriter _writer = new(source, target);

    // The revision of the source up to which the target has everything.
    private long _reached;

    // Whether the source no longer has what comes next.
    private bool _isCompacted;

    /// <summary>Returns after the copy or, when following, when interrupted. The target then has everything up to the reported revision.</summary>
    public async Task<int> Run(bool follow, CancellationToken cancellationToken)
    {
        _reached = await Copy(cancellationToken);
        if (!follow)
        {
            return 0;
        }

        await Console.Error.WriteLineAsync($"granary: following {source.Address}; press Ctrl+C to stop");
        try
        {
            while (true)
            {
                try
                {
                    await Follow(cancellationToken);
                }
                catch (RpcException exception) when (EtcdEndpoint.IsPassing(exception) && !cancellationToken.IsCancellationRequested)
                {
                    await Console.Error.WriteLineAsync($"granary: {exception.Status.Detail}; trying again");
                    await Restart(cancellationToken);
                }

                // The target may have lost leases and their keys meanwhile, which the comparison finds. The watch delivers the deletions in between.
                _writer.Reset();
                var copied = await CopyUntilDone(cancellationToken);
                if (_isCompacted)
                {
                    _isCompacted = false;
                    _reached = copied;
                    await Console.Error.WriteLineAsync(
                        "granary: the source has compacted changes that were not yet copied; keys that they deleted remain in the target, and --delete removes them");
                }
            }
        }
        catch (Exception exception) when (cancellationToken.IsCancellationRequested && exception is OperationCanceledException or RpcException)
        {
            await Console.Error.WriteLineAsync($"granary: the target has all of {source.Address} up to revision {_reached}");
            return 0;
        }
    }

    private async Task<long> CopyUntilDone(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return await Copy(cancellationToken);
            }
            catch (RpcException exception) when (EtcdEndpoint.IsPassing(exception) && !cancellationToken.IsCancellationRequested)
            {
                _writer.Reset();
                await Restart(cancellationToken);
            }
        }
    }

    private async Task Restart(CancellationToken cancellationToken)
    {
        await Task.Delay(RetryInterval, time, cancellationToken);
        await source.LogInAgain(cancellationToken);
        await target.LogInAgain(cancellationToken);
    }

    /// <summary>Like <see cref="CopyKeys"/>, but keeps the target's leases alive, because the copy may take longer than their TTL.</summary>
    private async Task<long> Copy(CancellationToken cancellationToken)
    {
        while (true)
        {
            using var copied = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            string? missing = null;
            var keeping = KeepLeases(() => missing = LeaseEnded, copied.Token);
            var revision = 0L;
            try
            {
                revision = await CopyKeys(cancellationToken);
            }
            catch (LeaseEndedException)
            {
                missing = LeaseEnded;
            }
            catch (RpcException exception) when (exception.StatusCode == StatusCode.OutOfRange)
            {
                missing = "the source has compacted the revision that was copied";
            }
            finally
            {
                await copied.CancelAsync();
                await keeping;
            }

            if (missing is null)
            {
                return revision;
            }

            await Console.Error.WriteLineAsync($"granary: {missing}; comparing again");
            _writer.Reset();
            await Task.Delay(RetryInterval, time, cancellationToken);
        }
    }

    /// <summary>Writes what differs between source and target; returns the revision of the source that was copied.</summary>
    private async Task<long> CopyKeys(CancellationToken cancellationToken)
    {
        var (revision, count) = await KeyPages.Look(source, cancellationToken);
        var (written, extra) = await ConsoleProgress.Run(progress => Copy(
            Differences(revision, progress.Begin($"copying {source.Address} to {target.Address}", count), cancellationToken),
            cancellationToken));
        await Console.Error.WriteLineAsync(
            $"granary: the target has all {count} keys of revision {revision}; {written} were written"
            + (extra > 0 ? $"; {extra} that only the target has were left alone, --delete removes them" : ""));
        return revision;
    }

    private async Task<(long Written, long Extra)> Copy(IAsyncEnumerable<KeyValueDifference> differences, CancellationToken cancellationToken)
    {
        long written = 0;
        long extra = 0;
        await foreach (var difference in differences)
        {
            if (difference.Wanted is { } keyValue)
            {
                await _writer.Put(keyValue, cancellationToken);
                written++;
            }
            else if (delete)
            {
                await _writer.Delete(difference.Key, cancellationToken);
                written++;
            }
            else
            {
                extra++;
            }
        }

        await _writer.Flush(cancellationToken);
        return (written, extra);
    }

    private async IAsyncEnumerable<KeyValueDifference> Differences(
        long sourceRevision, Action<long> looked, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await using var wanted = KeyPages.Read(source, sourceRevision, cancellationToken).GetAsyncEnumerator(cancellationToken);

        // Read the target's latest revision: no other client writes these keys, and a fixed revision could be compacted meanwhile.
        await using var there = KeyPages.Read(target, revision: 0, cancellationToken).GetAsyncEnumerator(cancellationToken);
        var wantedLeft = await wanted.MoveNextAsync();
        var thereLeft = await there.MoveNextAsync();
        while (wantedLeft || thereLeft)
        {
            var order = !wantedLeft ? 1 : !thereLeft ? -1 : KeyRange.Compare(wanted.Current.Key, there.Current.Key);
            if (order <= 0)
            {
                // Also of a key that needs no writing: its lease in the target is to be kept alive.
                await _writer.EnsureLease(wanted.Current.Lease, cancellationToken);
            }

            if (order > 0)
            {
                yield return new KeyValueDifference(there.Current.Key, null);
            }
            else if (
                order < 0
                || !wanted.Current.Value.Equals(there.Current.Value)
                || wanted.Current.Lease != there.Current.Lease
                || _writer.HasGranted(wanted.Current.Lease))
            {
                yield return new KeyValueDifference(wanted.Current.Key, wanted.Current);
            }

            if (order <= 0)
            {
                looked(1);
                wantedLeft = await wanted.MoveNextAsync();
            }

            if (order >= 0)
            {
                thereLeft = await there.MoveNextAsync();
            }
        }
    }

    /// <summary>Applies what happens from where it was; returns when something was lost that only a comparison can bring back.</summary>
    private async Task Follow(CancellationToken cancellationToken)
    {
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var keeping = KeepLeases(ends.Cancel, ends.Token);
        try
        {
            using var call = source.Watch.Watch(cancellationToken: ends.Token);
            await call.RequestStream.WriteAsync(
                new WatchRequest { CreateRequest = new WatchCreateRequest { Key = All, RangeEnd = All, StartRevision = _reached + 1 } },
                ends.Token);
            await foreach (var response in call.ResponseStream.ReadAllAsync(ends.Token))
            {
                if (response.Canceled)
                {
                    _isCompacted = response.CompactRevision > 0 ? true : throw new RpcException(new Status(StatusCode.Unavailable, response.CancelReason));
                    return;
                }

                if (response.Events.Count > 0)
                {
                    await Apply(response.Events, ends.Token);
                    _reached = response.Events[^1].Kv.ModRevision;
                }
            }
        }
        catch (Exception exception) when (
            exception is OperationCanceledException or RpcException && ends.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            // A lease has expired too early in the target.
        }
        catch (LeaseEndedException)
        {
            // The same, detected by a write.
        }
        finally
        {
            await ends.CancelAsync();
            await keeping;
        }
    }

    /// <summary>Whole revisions share a txn as long as there is room: the target never shows a part of one that fits into a txn.</summary>
    private async Task Apply(RepeatedField<Event> events, CancellationToken cancellationToken)
    {
        for (var first = 0; first < events.Count;)
        {
            var end = first;
            var bytes = 0;
            for (; end < events.Count && events[end].Kv.ModRevision == events[first].Kv.ModRevision; end++)
            {
                bytes += events[end].Kv.Key.Length + events[end].Kv.Value.Length;
            }

            if (HoldsAny(events, first, end) || _writer.MustFlushBefore(end - first, bytes))
            {
                await _writer.Flush(cancellationToken);
            }

            for (; first < end; first++)
            {
                if (events[first].Type == Event.Types.EventType.Delete)
                {
                    await _writer.Delete(events[first].Kv.Key, cancellationToken);
                }
                else
                {
                    await _writer.Put(events[first].Kv, cancellationToken);
                }
            }
        }

        await _writer.Flush(cancellationToken);
    }

    private bool HoldsAny(RepeatedField<Event> events, int first, int end)
    {
        for (var i = first; i < end; i++)
        {
            if (_writer.Holds(events[i].Kv.Key))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The target's leases live as long as those of the source that they stand for.</summary>
    /// <param name="lost">Called when one does not: its keys are gone.</param>
    /// <param name="cancellationToken">Ends it.</param>
    private async Task KeepLeases(Action lost, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(LeaseInterval, time);
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await timer.WaitForNextTickAsync(cancellationToken);
                if (_writer.Leases.Any() && !await KeepAll(cancellationToken))
                {
                    lost();
                }
            }
            catch (Exception exception) when (exception is OperationCanceledException or RpcException)
            {
                // Either this task was canceled, or a server did not respond and is retried on the next tick.
            }
        }
    }

    /// <summary>Renews the target's leases that the source still has, and revokes the others; false if one has expired too early.</summary>
    private async Task<bool> KeepAll(CancellationToken cancellationToken)
    {
        var wanted = _writer.Leases.ToArray();
        var there = (await source.Lease.LeaseLeasesAsync(new LeaseLeasesRequest(), cancellationToken: cancellationToken)).Leases.Select(static lease => lease.ID).ToHashSet();
        foreach (var lease in wanted.Where(lease => !there.Contains(lease)))
        {
            await End(lease, cancellationToken);
        }

        // All on one stream, with no wait for each.
        var kept = wanted.Where(there.Contains).ToArray();
        using var call = target.Lease.LeaseKeepAlive(cancellationToken: cancellationToken);
        var asking = Ask();
        var isWhole = true;
        for (var i = 0; i < kept.Length; i++)
        {
            isWhole &= await call.ResponseStream.MoveNext(cancellationToken) && call.ResponseStream.Current.TTL > 0;
        }

        await asking;
        return isWhole;

        async Task Ask()
        {
            foreach (var lease in kept)
            {
                await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease }, cancellationToken);
            }

            await call.RequestStream.CompleteAsync();
        }
    }

    /// <summary>Revokes a lease in the target that the source no longer has.</summary>
    private async Task End(long lease, CancellationToken cancellationToken)
    {
        _writer.Forget(lease);
        try
        {
            await target.Lease.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease }, cancellationToken: cancellationToken);
        }
        catch (RpcException exception) when (exception.StatusCode == StatusCode.NotFound)
        {
            // It has already expired.
        }
    }
}
