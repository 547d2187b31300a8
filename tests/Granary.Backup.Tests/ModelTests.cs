using Google.Protobuf;
using Granary.Backup.Restoring;
using Granary.Backup.Targets;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos.Admin;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Views;
using Granary.Storage.Stores.Rocks;

namespace Granary.Backup.Tests;

/// <summary>A restore to a random revision of a random workload equals what the server itself reported at that revision.</summary>
public sealed class ModelTests : BackupTest
{
    private const int BulkDeletionKeys = 20_000;

    // The expected state of everything but the keys, from the revision at which each took effect.
    private readonly List<(long Revision, string State)> _states = [];
    private readonly Dictionary<long, KeyValue[]> _keys = [];
    private readonly SortedSet<long> _leases = [];
    private readonly SortedSet<string> _users = new(StringComparer.Ordinal);
    private long _compacted = -1;
    private long _quota;
    private bool _hasLargePrefix;

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_restore_to_any_revision_equals_the_store_at_that_revision()
    {
        var seed = Seeds.Next();
        var random = new Random(seed);
        await using var server = await StartServer("--backup-base-interval=2s", "--bcrypt-cost=4", "--max-txn-ops=1000");
        await BackedUp(server);
        for (var (step, steps) = (0, Tier.Count(20, 100)); step < steps; step++)
        {
            await Administer(server, random, step);
            var revision = (await StatusOf(server)).Header.Revision;
            _states.Add((revision, Describe(_leases, _users, _compacted, _quota)));

            // Concurrent writes share log records, so most of their revisions lie in the middle of one.
            await Task.WhenAll(Enumerable.Range(0, 12).Select(_ => Write(server, new Random(random.Next()))));
            var sampled = random.NextInt64(revision, (await StatusOf(server)).Header.Revision + 1);
            _keys[sampled] = [.. (await All(server, sampled)).Kvs];
        }

        await BackedUp(server);
        using var reader = new BackupReader(BackupUrl.Parse(Url), []);
        var history = Assert.Single(reader.List(Cancellation).Histories);
        Assert.Single(history.Windows);
        foreach (var (revision, keys) in _keys)
        {
            var store = new RocksStoreOptions { Directory = PathOf($"store-{revision}") };
            new BackupRestore(reader, history, new RestoreTarget(revision))
                .Into(store, PathOf("base.db"), static (_, _) => static _ => { }, Cancellation);
            using (var replica = new Replica(new RocksStore(store)))
            {
                using var view = replica.View();
                var what = $"revision {revision} with GRANARY_SEED={seed}";
                Assert.Equal((revision, 0), (view.Revision, view.State.AppliedIndex));
                MustEqual(keys, KeysOf(view), $"key-values at {what}");
                var actual = Describe(view.Leases().Select(static lease => lease.Id), view.Auth.Users.Keys, view.CompactedRevision, view.Limits.All.SingleOrDefault()?.MaxKeys ?? 0);
                MustEqual([_states.FindLast(state => state.Revision <= revision).State], [actual], $"states at {what}");
            }

            Directory.Delete(store.Directory, recursive: true);
        }

        // The newest point also has the same history, and passes the consistency check.
        await Put(server, "last", "");
        await BackedUp(server);
        await using var restored = await Restored([]);
        await MustBeAlike(server, restored, _compacted);
        await restored.Stop(Cancellation);
        MustSucceed(await Tool.Granary(Cancellation, "check", restored.DataDirectory));
    }

    private static string Describe(IEnumerable<long> leases, IEnumerable<string> users, long compacted, long quota) =>
        $"leases {string.Join(',', leases.Order())}; users {string.Join(',', users.Order(StringComparer.Ordinal))}; compacted {compacted}; quota {quota}";

    private static List<KeyValue> KeysOf(ReplicaView view)
    {
        using var cursor = view.Scan(KeyRange.All, view.Revision);
        var keys = new List<KeyValue>();
        for (var budget = int.MaxValue; cursor.MoveNext(ref budget) is not CursorMove.End and var move; budget = int.MaxValue)
        {
            keys.AddRange(move == CursorMove.KeyValue ? [cursor.Read(withValue: true)] : []);
        }

        return keys;
    }

    private async Task Write(Server server, Random random)
    {
        var (kv, key) = (new KV.KVClient(server.Channel), Bytes($"key/{random.Next(40):D2}"));
        var value = ByteString.CopyFrom([.. Enumerable.Range(0, random.Next(5) == 0 ? 3000 : 20).Select(_ => (byte)random.Next())]);
        var put = new PutRequest { Key = key, Value = value, Lease = _leases.Count > 0 && random.Next(3) == 0 ? _leases.ElementAt(random.Next(_leases.Count)) : 0 };
        var deletion = new DeleteRangeRequest { Key = Bytes($"key/{random.Next(40):D2}x"), RangeEnd = Bytes($"key/{random.Next(40):D2}y") };
        var txn = new TxnRequest { Success = { random.Next(6) == 0 ? new RequestOp { RequestDeleteRange = deletion } : new RequestOp { RequestPut = put } } };
        txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = Bytes($"other/{random.Next(9)}"), Value = key } });
        await kv.TxnAsync(txn, cancellationToken: Cancellation);
    }

    private async Task Administer(Server server, Random random, int step)
    {
        var (kv, leases, auth) = (new KV.KVClient(server.Channel), new Lease.LeaseClient(server.Channel), new Auth.AuthClient(server.Channel));

        // Every kind of step occurs in a short run too.
        switch (step < 8 ? step : random.Next(8))
        {
            case 0 or 1:
                _leases.Add(
                    (await leases.LeaseGrantAsync(
                        new LeaseGrantRequest { ID = step + 1, TTL = 5000 }, cancellationToken: Cancellation)).ID);
                break;
            case 2 when _users.Count > 2:
                await auth.UserDeleteAsync(new AuthUserDeleteRequest { Name = _users.Min }, cancellationToken: Cancellation);
                _users.Remove(_users.Min!);
                break;
            case 2:
                await auth.UserAddAsync(
                    new AuthUserAddRequest { Name = $"user{step}", Password = "secret" }, cancellationToken: Cancellation);
                _users.Add($"user{step}");
                break;
            case 3:
                var revision = (await StatusOf(server)).Header.Revision;
                await kv.CompactAsync(
                    new CompactionRequest { Revision = _compacted = random.NextInt64(Math.Max(_compacted, 0) + 1, revision + 1) },
                    cancellationToken: Cancellation);
                break;
            case 4:
                var limit = new Limit { Prefix = Bytes("key/"), MaxKeys = _quota = 1000 + step };
                await new KeyspaceAdmin.KeyspaceAdminClient(server.Channel)
                    .LimitSetAsync(new LimitSetRequest { Limit = limit }, cancellationToken: Cancellation);
                await new KeyspaceAdmin.KeyspaceAdminClient(server.Channel)
                    .RangeSplitAsync(new RangeSplitRequest { Key = Bytes($"key/{step}") }, cancellationToken: Cancellation);
                break;
            case 5 or 6 when step < 8 || (step % 4 == 0 && step < 60):
                await FillOrDeleteLargePrefix(kv, lease: step > 8 && _leases.Count > 0 ? _leases.Min : 0);
                break;
            case 7 when _leases.Count > 0:
                await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = _leases.Min }, cancellationToken: Cancellation);
                _leases.Remove(_leases.Min);
                break;
        }
    }

    private async Task FillOrDeleteLargePrefix(KV.KVClient kv, long lease)
    {
        if (_hasLargePrefix)
        {
            await kv.DeleteRangeAsync(
                new DeleteRangeRequest { Key = Bytes("large/"), RangeEnd = Bytes("large0") }, cancellationToken: Cancellation);
        }

        foreach (var part in Enumerable.Range(0, _hasLargePrefix ? 0 : BulkDeletionKeys).Chunk(1000))
        {
            var puts = part.Select(number => new RequestOp { RequestPut = new PutRequest { Key = Bytes($"large/{number}"), Lease = lease } });
            await kv.TxnAsync(new TxnRequest { Success = { puts } }, cancellationToken: Cancellation);
        }

        _hasLargePrefix = !_hasLargePrefix;
    }
}
