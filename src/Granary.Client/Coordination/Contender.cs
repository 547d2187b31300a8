using System.Runtime.CompilerServices;
using Granary.Client.Connections;

namespace Granary.Client;

/// <summary>
/// One contender for a lock or an election. Each contender creates a key under the name, attached to its lease, and the key with the lowest
/// create revision wins. The keys have the format of etcd's own clients, so all clients exclude each other.
/// </summary>
internal sealed class Contender(IGranaryClient client, Bytes name, GranaryLease lease)
{
    private const long WarningIntervalMilliseconds = 60_000;

    private static readonly ConditionalWeakTable<IGranaryClient, StrongBox<long>> NextWarnings = [];
    private static readonly TimeSpan MonitorRetryInterval = TimeSpan.FromSeconds(1);

    private readonly KeyRange _all = All(name);
    private long _entered;

    public Bytes Key { get; } = name.With($"/{lease.Id:x}");

    /// <summary>The create revision of this contender's key. It increases from each winner to the next.</summary>
    public long Revision => _entered;

    /// <summary>The range of all contenders' keys for a name.</summary>
    public static KeyRange All(Bytes name) => KeyRange.Prefix(name.With("/"));

    /// <summary>Creates this contender's key, and returns whether it is already first. Idempotent.</summary>
    /// <remarks>A contender that will not wait creates no key behind another one, where it would block other attempts.</remarks>
    public async Task<bool> Enter(Bytes value, bool waits, CancellationToken cancellationToken)
    {
        var oldest = Op.Range(_all, new RangeOptions { Limit = 1, SortBy = SortTarget.CreateRevision });
        var txn = client.Txn()
            .If(When.CreateRevision(waits ? Key : _all) == 0)
            .Then(Op.Put(Key, value, new PutOptions { LeaseId = lease.Id }), oldest)
            .Else(Op.Range(Key), oldest);
        var entered = await Retry.UntilResponse(() => txn.CommitAsync(cancellationToken), cancellationToken).ConfigureAwait(false);
        _entered = entered.Results[0].Range?.KeyValues is [var existing] ? existing.CreateRevision : entered.Revision;
        var first = entered.Results[1].Range!.KeyValues[0];
        WarnIfForeign(first);
        return first.Key == Key;
    }

    /// <summary>Waits until this contender is first. It keeps its position for as long as its key exists.</summary>
    /// <exception cref="LeaseLostException">The contender's key no longer exists.</exception>
    public async Task WaitUntilFirst(CancellationToken cancellationToken)
    {
        var options = new RangeOptions { MaxCreateRevision = _entered, SortBy = SortTarget.CreateRevision, Descending = true, Limit = 2 };
        while (true)
        {
            var last = await Retry.UntilResponse(() => client.RangeAsync(_all, options, cancellationToken), cancellationToken).ConfigureAwait(false);
            if (last.KeyValues.Count == 0 || last.KeyValues[0].Key != Key)
            {
                throw new LeaseLostException(lease.Id);
            }

            if (last.KeyValues.Count == 1)
            {
                return;
            }

            WarnIfForeign(last.KeyValues[1]);
            await TryWaitForDeletion(last.KeyValues[1].Key, last.Revision, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Returns when its key has been deleted, directly or with its lease.</summary>
    public async Task WaitUntilDeleted(CancellationToken cancellationToken)
    {
        for (var seen = _entered; ;)
        {
            try
            {
                if (await TryWaitForDeletion(Key, seen, cancellationToken).ConfigureAwait(false))
                {
                    return;
                }

                var now = await client.RangeAsync(Key, cancellationToken: cancellationToken).ConfigureAwait(false);
                if (now.KeyValues is not [var own] || own.CreateRevision != _entered)
                {
                    return;
                }

                seen = now.Revision;
            }
            catch (GranaryException)
            {
                await Task.Delay(MonitorRetryInterval, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private void WarnIfForeign(KeyValue ahead)
    {
        var isContender = ahead.LeaseId != 0 && !ahead.Key.Span[_all.Key.Length..].Contains((byte)'/');
        if (isContender)
        {
            return;
        }

        var nextWarning = NextWarnings.GetOrCreateValue(client);
        if (Environment.TickCount64 >= nextWarning.Value)
        {
            nextWarning.Value = Environment.TickCount64 + WarningIntervalMilliseconds;
            lease.Logger.BlockedByForeignKey(name, ahead.Key);
        }
    }

    /// <summary>Waits for the deletion of a key after a revision; returns false if a compaction hides whether there was one.</summary>
    private async Task<bool> TryWaitForDeletion(Bytes key, long revision, CancellationToken cancellationToken)
    {
        try
        {
            var options = WatchOptions.After(revision) with { ExcludePuts = true };
            await foreach (var _ in client.WatchAsync(key, options, cancellationToken).ConfigureAwait(false))
            {
                return true;
            }
        }
        catch (CompactedException)
        {
            // The caller reads the current state.
        }

        return false;
    }
}
