using Google.Protobuf;
using Granary.Log.Segments;
using Granary.Log.Tests.Embedded;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores.Memory;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Replication.Tests.Commits;

/// <summary>The commit log orders permission changes with the writes that they affect.</summary>
public sealed class CommitLogAuthTests : CommitLogTest
{
    [Fact]
    public async Task A_batch_that_was_evaluated_before_a_permission_change_conflicts()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(1));
        var before = Puts(1, prefix: "before");
        await log.ChangeAuth(auth => AuthRules.Evaluate(auth, Caller.Anonymous, new AuthRoleAddRequest { Name = "r" }, ByteString.Empty));
        Assert.Equal(AppendOutcome.Conflict, await log.Append(before));
        Assert.Equal(AppendOutcome.Committed, await log.Append(Puts(1, prefix: "before")));
    }

    [Fact]
    public async Task Permission_changes_are_evaluated_in_order_and_survive_a_restart()
    {
        var log = Open(new FaultyFiles((_, _) => false));
        var changes = Enumerable.Range(0, 50).Select(i => log.ChangeAuth(
            auth =>
                AuthRules.Evaluate(
                    auth, Caller.Anonymous, new AuthUserAddRequest { Name = $"u{i % 40}" }, ByteString.CopyFromUtf8("hash")))).ToList();
        foreach (var (change, i) in changes.Select((change, i) => (change, i)))
        {
            var error = (await Record.ExceptionAsync(() => change) as EtcdException)?.Error;
            Assert.Equal(i < 40 ? null : EtcdError.UserExists, error);
        }

        await log.ChangeAuth(
            auth => AuthRules.Evaluate(auth, Caller.Anonymous, new AuthUserDeleteRequest { Name = "u7" }, ByteString.Empty));
        await log.ChangeAuth(auth => AuthRules.Evaluate(auth, Caller.Anonymous, new AuthDisableRequest(), ByteString.Empty));
        Assert.Equal((42UL, 39), (Replica.State.Auth.Revision, Replica.State.Auth.Users.Count));
        log.Dispose();

        using var again = new Replica(Store);
        Assert.Equal(Replica.State.Auth.Revision, again.State.Auth.Revision);
        Assert.Equal(
            Replica.State.Auth.Users.OrderBy(user => user.Key, StringComparer.Ordinal),
            again.State.Auth.Users.OrderBy(user => user.Key, StringComparer.Ordinal));
        using var replayed = new Replica(new MemoryStore());
        using var records = SegmentLog.Open(
            Options, 0, (index, record) => replayed.Apply(index, LogRecord.Decode(record)), NullLogger.Instance);
        replayed.Publish();
        Assert.Equal(
            Replica.State.Auth.Users.OrderBy(user => user.Key, StringComparer.Ordinal),
            replayed.State.Auth.Users.OrderBy(user => user.Key, StringComparer.Ordinal));
    }

    [Fact]
    public async Task The_sequencer_denies_root_operations_to_other_users()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(3));
        foreach (var request in (IMessage[])
            [
                new AuthUserAddRequest { Name = "root" }, new AuthUserAddRequest { Name = "ann" },
                new AuthUserGrantRoleRequest { User = "root", Role = "root" }, new AuthEnableRequest(),
            ])
        {
            await log.ChangeAuth(auth => AuthRules.Evaluate(auth, Caller.Anonymous, request, ByteString.Empty));
        }

        Assert.Equal(EtcdError.UserEmpty, (await Assert.ThrowsAsync<EtcdException>(() => log.Compact(2, Caller.Anonymous))).Error);
        Assert.Equal(EtcdError.PermissionDenied, (await Assert.ThrowsAsync<EtcdException>(() => log.Compact(2, Caller.Of("ann")))).Error);
        Assert.Equal(
            EtcdError.PermissionDenied,
            (await Assert.ThrowsAsync<EtcdException>(() => log.Administer(new PeerUrlsRecord([]), Caller.Of("ann")))).Error);
        Assert.Equal(-1, Replica.State.CompactedRevision);
        await log.Compact(2, Caller.Of("root"));
        Assert.Equal(2, Replica.State.CompactedRevision);
    }
}
