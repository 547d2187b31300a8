using Granary.Client;

namespace Granary.Benchmarks.Requests;

/// <summary>The requests of etcd's API that do not change the cluster, with each of their options.</summary>
internal static class TimedRequests
{
    private static readonly KeyRange Keys = KeyRange.Prefix(RequestTarget.Prefix);
    private static readonly RangeOptions Ten = new() { Limit = 10 };

    /// <summary>The reads come first, so that they find the keys as they were written.</summary>
    public static IEnumerable<TimedRequest> All => [.. Reads, .. Writes, .. Leases, .. Others];

    private static IEnumerable<TimedRequest> Reads =>
    [
        new("get", static at => at.Client.GetAsync(at.NextKey())),
        new("get, missing", static at => at.Client.GetAsync($"{at.NextKey()}-")),
        new("get, serializable", static at => at.Client.RangeAsync(at.NextKey(), new() { IsSerializable = true })),
        new("get at a revision", static at => at.Client.RangeAsync(at.NextKey(), new() { Revision = at.Revision - 1 })),
        Range("first 10", Ten),
        Range("first 10, keys only", Ten with { KeysOnly = true }),
        Range("first 500", Ten with { Limit = 500 }),
        Range("last 10", Ten with { Descending = true }),
        Range("count", new() { CountOnly = true }),
        Range("newest 10 by mod revision", Ten with { SortBy = SortTarget.ModRevision, Descending = true }),
        Range("oldest 10 by create revision", Ten with { SortBy = SortTarget.CreateRevision }),
        Range("10 by version", Ten with { SortBy = SortTarget.Version }),
        Range("10 by value", Ten with { SortBy = SortTarget.Value }),
        new("first 10 at a revision", static at => at.Client.RangeAsync(Keys, Ten with { Revision = at.Revision - 1 })),
        new("changed since a revision", static at => at.Client.RangeAsync(Keys, new() { MinModRevision = at.Revision - 1 })),
        new("created since a revision", static at => at.Client.RangeAsync(Keys, new() { MinCreateRevision = at.Revision - 1 })),
        new("first 10 not changed since a revision", static at => at.Client.RangeAsync(Keys, Ten with { MaxModRevision = at.Revision })),
        new("first 10 after deletions", static at => at.Client.RangeAsync(KeyRange.Prefix(RequestTarget.DrainedPrefix), Ten)),
        new("txn of 10 gets", static at =>
            at.Client.Txn().Then([.. Enumerable.Range(0, 10).Select(_ => Op.Range(at.NextKey()))]).CommitAsync()),
        new("txn that compares a prefix", static at => at.Client.Txn().If(When.Version(Keys) > 0).CommitAsync()) { NeedsAllKeys = true },
        new("watch from a revision", static at =>
            at.Client.WatchAsync("leased", new() { StartRevision = at.Revision }).FirstAsync().AsTask()),
    ];

    private static IEnumerable<TimedRequest> Writes =>
    [
        Put("put", new()),
        Put("put, with the previous value", new() { ReturnPrevious = true }),
        Put("put, keeping the lease", new() { KeepLease = true }),
        new("put, keeping the value", static at => at.Client.PutAsync(at.NextKey(), default, new() { KeepValue = true })),
        new("put with a lease", static at => at.Client.PutAsync("leased too", RequestTarget.Value, new() { LeaseId = at.Lease })),
        new("delete, missing", static at => at.Client.DeleteAsync($"{at.NextKey()}-")),
        PutAndDelete("put and delete", "other/1", new()),
        PutAndDelete("put and delete a prefix, with the previous values", KeyRange.Prefix("other/"), new() { ReturnPrevious = true }),
        new("txn that compares a value", static at => CompareAndPut(at.Client, at.NextKey())),
        new("nested txn", static at => at.Client.Txn().Then(Op.Txn([When.Exists("leased")], [Op.Put(at.NextKey(), "")], [])).CommitAsync()),
        new("txn that writes, and reads the first 10", static at =>
            at.Client.Txn().Then(Op.Put("other/2", ""), Op.Range(Keys, Ten)).CommitAsync()),
    ];

    private static IEnumerable<TimedRequest> Leases =>
    [
        new("lease, grant and revoke", static async at =>
            await at.Client.RevokeLeaseAsync(await at.Client.GrantExpiringLeaseAsync(TimeSpan.FromMinutes(1)))),
        new("lease, keep alive", static at => at.Client.RenewLeaseAsync(at.Lease)),
        new("lease, time to live", static at => at.Client.GetLeaseAsync(at.Lease)),
        new("lease, time to live, 50 callers", static at => at.Client.GetLeaseAsync(at.Lease)) { Callers = 50 },
        new("lease, time to live with keys", static at => at.Client.GetLeaseAsync(at.Lease, withKeys: true)),
        new("leases", static at => at.Client.ListLeasesAsync()),
        new("lock and unlock", static at => PassLock(at.Client)),
        new("a lock that passes 200 waiters", static at => Task.WhenAll(Enumerable.Range(0, 200).Select(_ => PassLock(at.Client)))),
    ];

    private static IEnumerable<TimedRequest> Others =>
    [
        new("status", static at => at.Client.GetStatusAsync()),
        new("members", static at => at.Client.Administration.ListMembersAsync()),
        new("alarms", static at => at.Client.Administration.ListAlarmsAsync()),
        new("auth status", static at => at.Client.Administration.IsAuthenticationEnabledAsync()),
        new("users", static at => at.Client.Administration.ListUsersAsync()),
        new("HashKV", static at => at.Client.Administration.HashKeysAsync()) { NeedsAllKeys = true },
        new("Hash", static at => at.Client.Administration.HashStoreAsync()) { NeedsAllKeys = true },
        new("/health", static at => at.Http.GetByteArrayAsync("/health")),
        new("/metrics", static at => at.Http.GetByteArrayAsync("/metrics")),
        new("/v3/kv/range", static async at =>
        {
            var key = Convert.ToBase64String(Bytes.FromString(at.NextKey()).Span);
            using var response = await at.Http.PostAsync("/v3/kv/range", new StringContent($$"""{"key":"{{key}}"}"""));
            response.EnsureSuccessStatusCode();
        }),
    ];

    private static TimedRequest Range(string name, RangeOptions options) => new(name, at => at.Client.RangeAsync(Keys, options));

    private static TimedRequest Put(string name, PutOptions options) =>
        new(name, at => at.Client.PutAsync(at.NextKey(), RequestTarget.Value, options));

    private static TimedRequest PutAndDelete(string name, KeyRange deleted, DeleteOptions options) => new(name, async at =>
    {
        await at.Client.PutAsync("other/1", RequestTarget.Value);
        await at.Client.DeleteAsync(deleted, options);
    });

    private static async Task PassLock(GranaryClient client) =>
        await (await client.LockAsync("lock", TimeSpan.FromMinutes(1))).DisposeAsync();

    private static Task<TxnResult> CompareAndPut(GranaryClient client, string key) =>
        client.Txn().If(When.Value(key) == RequestTarget.Value).Then(Op.Put(key, RequestTarget.Value)).CommitAsync();
}

internal sealed record TimedRequest(string Name, Func<RequestTarget, Task> Send)
{
    /// <summary>Whether its result depends on each key, so that its cost must grow with their number.</summary>
    public bool NeedsAllKeys { get; init; }

    public int Callers { get; init; } = 1;
}
