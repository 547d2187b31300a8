using System.Text;
using Google.Protobuf;
using Granary.Protos.Admin;
using Grpc.Core;

namespace Granary.Upgrade.Fixtures;

/// <summary>The writes that make a fixture. Except for the limits and ranges, the first release supports them.</summary>
internal sealed class Workload(CallInvoker server, CancellationToken cancellationToken)
{
    /// <summary>A deletion of this many keys is a bulk deletion, which the store applies in the background.</summary>
    public const int BulkKeys = 2100;

    // A server flushes its store after this much log.
    private const int FlushBytes = 32 << 20;

    // More than all other writes before the bulk deletions together.
    private const int FillerBytes = 256 << 10;

    // Longer than any test, so that no lease expires.
    private const long Ttl = 1_000_000;

    private readonly KV.KVClient _kv = new(server);
    private readonly Lease.LeaseClient _leases = new(server);

    /// <summary>Writes the data that etcd holds before its snapshot is restored.</summary>
    public async Task Seed()
    {
        await Accounts.Add(server, Accounts.Root, "root", readablePrefix: null, cancellationToken);
        await Accounts.Add(server, Accounts.Reader, "reader", readablePrefix: "app", cancellationToken);
        await Grant(1);
        await Write(Put("app/restored", "first"), Put("restored/leased", "x", lease: 1));
        await Write(Put("app/restored", "second"));
    }

    /// <summary>Every kind of record that store format 6 added. The range boundaries end as they started.</summary>
    public async Task LimitsAndRanges(string prefix)
    {
        var admin = new KeyspaceAdmin.KeyspaceAdminClient(server);
        await admin.RangeMergeAsync(new RangeMergeRequest { Key = Bytes("p") }, cancellationToken: cancellationToken);
        await admin.RangeSplitAsync(new RangeSplitRequest { Key = Bytes("p") }, cancellationToken: cancellationToken);
        Limit[] limits =
        [
            new() { Prefix = Bytes(prefix), MaxKeys = 1000, MaxBytes = 1 << 20 },
            new() { User = Accounts.Reader, MaxRequestsPerSecond = 5000 },
            new() { Prefix = Bytes("removed/"), MaxKeys = 1 },
        ];
        foreach (var limit in limits)
        {
            await admin.LimitSetAsync(new LimitSetRequest { Limit = limit }, cancellationToken: cancellationToken);
        }

        await admin.LimitRemoveAsync(new LimitRemoveRequest { Prefix = Bytes("removed/") }, cancellationToken: cancellationToken);
    }

    /// <summary>Fills the log to just below the flush threshold, so that <see cref="BulkDeletions"/> triggers a flush. The next compaction removes the values.</summary>
    public async Task ApproachFlush()
    {
        for (var i = 0; i < (FlushBytes / FillerBytes) - 1; i++)
        {
            await Write(Put("filler", new string('f', FillerBytes)));
        }

        await Write(Delete("filler"));
    }

    /// <summary>Enough large values for a store to start using blob files. The next compaction removes all but two.</summary>
    public async Task LargeValues()
    {
        for (var i = 0; i < 160; i++)
        {
            await Write(Put($"blob/{i:D3}", new string((char)('a' + (i % 26)), FillerBytes)));
        }

        await Write(Delete("blob/002", "blob0"));
    }

    /// <summary>Versions on both sides of a compaction, in every shape that a store format treats differently.</summary>
    public async Task History()
    {
        await Grant(2);
        await Grant(-3);
        await Grant(4);
        await Write(Put("app/a", "1"), Put("gone", "1"), Put("hot", "0"), Put("large", new string('l', 3000)), Put("q/a", "1", lease: 2), Put("q/b", "1", lease: 4));
        await Write(Put("bin\0ary\u00ff", "\0\u00ff"), Put("bin", ""), Put("bin\0", "zero"), Put("again", "1"), Put("last/compacted", "1"));
        await Write(Put("app/a", "2"), Delete("gone"));

        // The compacted revision has an update, a create, a delete, and a put that it deletes again.
        var compacted = await Write(Put("app/a", "3"), Put("app/b", "1"), Delete("last/compacted"), Put("zz", "1"), Delete("z", "\0"));
        for (var i = 1; i <= 20; i++)
        {
            await Write(Put("hot", $"value {i}"));
        }

        await _kv.CompactAsync(new CompactionRequest { Revision = compacted, Physical = true }, cancellationToken: cancellationToken);
        await Write(Put("large", new string('m', 5000)), Put("app/b", "2"), Put("bin\0", "updated"));
        await Write(Put("large", "small"), Delete("again"), Put("q/a", "moved", lease: -3));
        await Write(Put("again", "2", lease: 2), Delete("bin", "bio"));
        await _leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 4 }, cancellationToken: cancellationToken);
        await Write(Put("bin\0ary\u00ff", "back"));
        await SetAlarm(member: 7, AlarmType.Nospace, isRaised: true);
        await SetAlarm(member: 7, AlarmType.Nospace, isRaised: false);
    }

    /// <summary>One transaction with two bulk deletions and enough bytes to trigger the flush. The second deletion covers a key that the transaction puts.</summary>
    /// <returns>The transaction's revision.</returns>
    public async Task<long> BulkDeletions()
    {
        await Write(Many("bulk/", lease: 0));
        await Write(Many("z/", lease: 2));
        return await Write(Delete("bulk/", "bulk0"), Put("z/2000+", new string('z', FillerBytes)), Delete("z/", "\0"));
    }

    /// <summary>The last writes. In a fixture of a killed server only the log has them.</summary>
    /// <param name="updatesMember">Whether to change the member's peer URLs, which a member of a cluster must keep.</param>
    public async Task Tail(bool updatesMember)
    {
        await Write(Put("bulk/0007", "recreated"), Put("z/2099", "recreated"), Put("hot", "tail"));
        await Grant(5);
        await Write(Many("leased/", lease: 5));
        await _leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 5 }, cancellationToken: cancellationToken);
        await Grant(6);
        await Write(Put("leased/2099", "recreated", lease: 6), Delete("app/b"));
        var cluster = new Cluster.ClusterClient(server);
        var member = (await cluster.MemberListAsync(new MemberListRequest(), cancellationToken: cancellationToken)).Header.MemberId;
        if (updatesMember)
        {
            await cluster.MemberUpdateAsync(new MemberUpdateRequest { ID = member, PeerURLs = { "http://peer.invalid:2380" } }, cancellationToken: cancellationToken);
        }

        await SetAlarm(member, AlarmType.Nospace, isRaised: true);
    }

    private static RequestOp[] Many(string prefix, long lease) => [.. Enumerable.Range(0, BulkKeys).Select(i => Put($"{prefix}{i:D4}", "v", lease))];

    private static RequestOp Put(string key, string value, long lease = 0) => new() { RequestPut = new PutRequest { Key = Bytes(key), Value = Bytes(value), Lease = lease } };

    private static RequestOp Delete(string key, string end = "") => new() { RequestDeleteRange = new DeleteRangeRequest { Key = Bytes(key), RangeEnd = Bytes(end) } };

    private static ByteString Bytes(string text) => ByteString.CopyFrom(text, Encoding.Latin1);

    private async Task<long> Write(params RequestOp[] operations) =>
        (await _kv.TxnAsync(new TxnRequest { Success = { operations } }, cancellationToken: cancellationToken)).Header.Revision;

    private async Task Grant(long id) => await _leases.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = Ttl + id }, cancellationToken: cancellationToken);

    private async Task SetAlarm(ulong member, AlarmType type, bool isRaised) => await new Maintenance.MaintenanceClient(server).AlarmAsync(
        new AlarmRequest { MemberID = member, Alarm = type, Action = isRaised ? AlarmRequest.Types.AlarmAction.Activate : AlarmRequest.Types.AlarmAction.Deactivate },
        cancellationToken: cancellationToken);
}
