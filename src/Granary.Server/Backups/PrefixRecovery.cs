using System.Runtime.CompilerServices;
using Granary.Client.Connections;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Server.Commands;
using Granary.Server.Import;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Views;

namespace Granary.Server.Backups;

/// <summary>Compares a range of keys in a restored copy with those in a running store, in bounded memory.</summary>
/// <param name="server">The running store.</param>
/// <param name="past">The restored copy.</param>
/// <param name="keys">The keys to compare.</param>
/// <param name="startRevision">The store's revision when the recovery started.</param>
internal sealed class PrefixRecovery(RemoteServer server, Replica past, KeyRange keys, long startRevision)
{
    private const int MaxRememberedLeases = 100_000;

    private readonly Dictionary<long, bool> _leases = [];

    /// <summary>Whether keys that exist in the store are left alone.</summary>
    public bool MissingOnly { get; init; }

    /// <summary>Returns the store's cluster ID and revision, by a read that needs the permission for the keys.</summary>
    public static async Task<ResponseHeader> HeaderOf(RemoteServer server, KeyRange keys, CancellationToken cancellationToken) =>
        (await server.Calls.Invoke(
            UnaryMethods.Range, new RangeRequest { Key = keys.Start, RangeEnd = keys.End, Limit = 1, KeysOnly = true },
            cancellationToken)).Header;

    /// <summary>The differences, in key order.</summary>
    public async IAsyncEnumerable<RecoveryChange> Changes([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var view = past.View();
        using var cursor = view.Scan(keys, view.Revision);

        // Each page is read at the latest revision, which cannot be compacted meanwhile.
        await using var live = new KeyPages(server, keys).Read(revision: 0, cancellationToken).GetAsyncEnumerator(cancellationToken);
        var then = Next(cursor);
        var now = await Next(live);
        while (then is not null || now is not null)
        {
            var order = OrderOf(then, now);
            if (await Compare(view, order <= 0 ? then : null, order >= 0 ? now : null, cancellationToken) is { } change)
            {
                yield return change;
            }

            if (order <= 0)
            {
                then = Next(cursor);
            }

            if (order >= 0)
            {
                now = await Next(live);
            }
        }
    }

    // The end of a sequence sorts after every key.
    private static int OrderOf(KeyValue? then, KeyValue? now)
    {
        if (then is null)
        {
            return 1;
        }

        return now is null ? -1 : KeyRange.Compare(then.Key, now.Key);
    }

    private static async ValueTask<KeyValue?> Next(IAsyncEnumerator<KeyValue> live) => await live.MoveNextAsync() ? live.Current : null;

    public static KeyValue? Next(IKeyValueCursor cursor)
    {
        var budget = int.MaxValue;
        return cursor.MoveNext(ref budget) switch
        {
            CursorMove.KeyValue => cursor.Read(withValue: true),
            CursorMove.End => null,
            _ => Next(cursor),
        };
    }

    private async ValueTask<RecoveryChange?> Compare(ReplicaView view, KeyValue? then, KeyValue? now, CancellationToken cancellationToken)
    {
        var key = (then ?? now)!.Key;
        if (GrainStateKey.IsDependent(key, keys))
        {
            return null;
        }

        var state = GrainStateKey.Parse(key);
        var mayHaveChunks = state is not null && (then is { Value.IsEmpty: true } || now is { Value.IsEmpty: true });
        var chunks = mayHaveChunks ? await ChunkRecovery.Plan(server, view, state!, cancellationToken) : null;
        var isEqual = now is not null && then?.Lease == now.Lease && then.Value.Equals(now.Value);
        var isWanted = MissingOnly
            ? now is null || (isEqual && chunks is { IsIncomplete: true })
            : !isEqual || chunks is { HasChanges: true };
        if (!isWanted)
        {
            return null;
        }

        var action = await ActionFor(then, now, cancellationToken);
        return new RecoveryChange(action, key, then, now?.ModRevision ?? 0) { State = state, Chunks = chunks };
    }

    private async ValueTask<RecoveryAction> ActionFor(KeyValue? then, KeyValue? now, CancellationToken cancellationToken)
    {
        if (now?.ModRevision > startRevision)
        {
            return RecoveryAction.Keep;
        }

        if (then is null)
        {
            return RecoveryAction.Delete;
        }

        if (then.Lease != 0 && !await HasLease(then.Lease, cancellationToken))
        {
            return RecoveryAction.Skip;
        }

        return now is null ? RecoveryAction.Create : RecoveryAction.Update;
    }

    private async ValueTask<bool> HasLease(long id, CancellationToken cancellationToken)
    {
        if (_leases.Count > MaxRememberedLeases)
        {
            _leases.Clear();
        }

        return _leases.TryGetValue(id, out var exists) ? exists
            : _leases[id] = (await server.Calls.Invoke(
                UnaryMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { ID = id }, cancellationToken)).TTL >= 0;
    }
}
