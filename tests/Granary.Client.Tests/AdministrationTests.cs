using System.Security.Cryptography;
using Grpc.Core;

namespace Granary.Client.Tests;

/// <summary>Administrative operations against etcd and Granary. Each test has its own store.</summary>
public sealed class AdministrationTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Users_may_do_what_their_roles_may(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var root = ClientTest.To(server, "root", "secret");
        var administration = root.Administration;
        Assert.False(await administration.IsAuthenticationEnabledAsync(Cancellation));
        await administration.AddUserAsync("root", "secret", Cancellation);
        await administration.AddRoleAsync("root", Cancellation);
        await administration.GrantRoleAsync("root", "root", Cancellation);
        await administration.AddUserAsync("reader", "first", Cancellation);
        await administration.AddUserAsync("certified", null, Cancellation);
        await administration.AddRoleAsync("config", Cancellation);
        await administration.GrantPermissionAsync("config", new Permission(KeyRange.Prefix("config/"), PermissionKind.Read), Cancellation);
        await administration.GrantPermissionAsync("config", new Permission("log", PermissionKind.Write), Cancellation);
        await administration.GrantPermissionAsync("config", new Permission(KeyRange.From("z"), PermissionKind.ReadWrite), Cancellation);
        await administration.GrantRoleAsync("reader", "config", Cancellation);
        await administration.EnableAuthenticationAsync(Cancellation);
        Assert.True(await administration.IsAuthenticationEnabledAsync(Cancellation));

        Assert.Equal(["certified", "reader", "root"], (await administration.ListUsersAsync(Cancellation)).Order());
        Assert.Equal(["config", "root"], (await administration.ListRolesAsync(Cancellation)).Order());
        Assert.Equal(["config"], await administration.GetRolesOfAsync("reader", Cancellation));
        Assert.Equal(
            [new Permission(KeyRange.Prefix("config/"), PermissionKind.Read), new Permission("log", PermissionKind.Write), new Permission(KeyRange.From("z"), PermissionKind.ReadWrite)],
            await administration.GetPermissionsAsync("config", Cancellation));

        await administration.ChangePasswordAsync("reader", "second", Cancellation);
        await using var reader = ClientTest.To(server, "reader", "second");
        Assert.Null(await reader.GetAsync("config/color", Cancellation));
        await reader.PutAsync("log", "read", cancellationToken: Cancellation);
        await Denied(() => reader.PutAsync("config/color", "blue", cancellationToken: Cancellation));
        await Denied(() => reader.GetAsync("log", Cancellation));
        await Denied(() => reader.Administration.AddUserAsync("another", "password", Cancellation));

        // etcd returns no specific status code for these errors.
        await Assert.ThrowsAsync<GranaryException>(() => reader.Administration.DefragmentAsync(Cancellation));
        await Assert.ThrowsAsync<GranaryException>(() => reader.Administration.HashKeysAsync(cancellationToken: Cancellation));

        await administration.RevokePermissionAsync("config", "log", Cancellation);
        await Denied(() => reader.PutAsync("log", "read", cancellationToken: Cancellation));
        await administration.RevokeRoleAsync("reader", "config", Cancellation);
        await Denied(() => reader.GetAsync("config/color", Cancellation));
        await administration.RemoveRoleAsync("config", Cancellation);
        await administration.RemoveUserAsync("reader", Cancellation);
        Assert.Equal(["certified", "root"], (await administration.ListUsersAsync(Cancellation)).Order());
        Assert.Equal(["root"], await administration.ListRolesAsync(Cancellation));
        await administration.DisableAuthenticationAsync(Cancellation);
        Assert.False(await administration.IsAuthenticationEnabledAsync(Cancellation));
        Assert.Null(await root.GetAsync("config/color", Cancellation));
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_store_without_space_says_so_until_it_is_disarmed(Product product)
    {
        await using var server = await Server.Start(product, Cancellation, "--quota-backend-bytes=1048576");
        await using var client = new GranaryClient(server.Address);
        Assert.Empty(await client.Administration.ListAlarmsAsync(Cancellation));
        var full = await Assert.ThrowsAsync<GranaryException>(async () =>
        {
            for (var i = 0; i < 1000; i++)
            {
                await client.PutAsync($"{i}", new byte[100_000], cancellationToken: Cancellation);
            }
        });
        Assert.Equal(StatusCode.ResourceExhausted, full.StatusCode);
        var alarm = Assert.Single(await client.Administration.ListAlarmsAsync(Cancellation));
        Assert.Equal(AlarmKind.NoSpace, alarm.Kind);
        Assert.Equal(Assert.Single(await client.Administration.ListMembersAsync(Cancellation)).Id, alarm.MemberId);
        Assert.True(await client.Administration.DisarmAsync(alarm, Cancellation));
        Assert.False(await client.Administration.DisarmAsync(alarm, Cancellation));
    }

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_member_says_where_it_is(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var client = new GranaryClient(server.Address);
        var administration = client.Administration;
        var member = Assert.Single(await administration.ListMembersAsync(Cancellation));
        Assert.Equal((await client.GetStatusAsync(Cancellation)).MemberId, member.Id);
        Assert.NotEmpty(member.Name);
        Assert.NotEmpty(member.ClientUrls);
        Assert.False(member.IsLearner);

        var elsewhere = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        await administration.UpdateMemberAsync(member.Id, [elsewhere], Cancellation);
        Assert.Equal([elsewhere], Assert.Single(await administration.ListMembersAsync(Cancellation)).PeerUrls);
        var missing = await Assert.ThrowsAsync<GranaryException>(() => administration.RemoveMemberAsync(1234, Cancellation));
        Assert.Equal((StatusCode.NotFound, false), (missing.StatusCode, missing.MayHaveHappened));
        await Assert.ThrowsAsync<GranaryException>(() => administration.PromoteMemberAsync(member.Id, Cancellation));
    }

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Space_is_reclaimed_and_the_remaining_data_has_the_same_checksum(Product product)
    {
        const int Bytes = 500_000;
        const int Pairs = 20;
        await using var server = await Server.Start(product, Cancellation, "--quota-backend-bytes=1073741824");
        await using var client = new GranaryClient(server.Address);
        var administration = client.Administration;
        for (var i = 0; i < Pairs; i++)
        {
            // Random data is incompressible.
            await client.PutAsync($"{i:00}", RandomNumberGenerator.GetBytes(Bytes), cancellationToken: Cancellation);
        }

        // etcd's database file grows shortly after a put.
        var before = await client.GetStatusAsync(Cancellation);
        await Eventually.Holds(
            "what was put is in the file",
            async () => (before = await client.GetStatusAsync(Cancellation)).DatabaseBytes >= Bytes * Pairs,
            Generous,
            Cancellation);
        Assert.False(before.IsLearner);
        Assert.Equal(Version.Parse(before.Version) < new Version(3, 6) ? 0 : 1 << 30, before.QuotaBytes);
        await client.DeleteAsync(KeyRange.All, cancellationToken: Cancellation);
        var compacted = (await client.PutAsync("kept", "value", cancellationToken: Cancellation)).Revision;
        await client.CompactAsync(compacted, waitForRemoval: true, Cancellation);
        var last = (await client.PutAsync("kept", "newer", cancellationToken: Cancellation)).Revision;
        var hash = await administration.HashKeysAsync(cancellationToken: Cancellation);
        Assert.Equal((before.MemberId, last, compacted), (hash.MemberId, hash.Revision, hash.CompactRevision));

        await administration.DefragmentAsync(Cancellation);
        var after = await client.GetStatusAsync(Cancellation);
        Assert.InRange(after.DatabaseBytes, 0, before.DatabaseBytes - (Bytes * Pairs / 2));
        Assert.InRange(after.DatabaseBytesInUse, 1, after.DatabaseBytes);
        Assert.Equal(hash, await administration.HashKeysAsync(last, Cancellation));
        await Assert.ThrowsAsync<CompactedException>(() => administration.HashKeysAsync(compacted - 1, Cancellation));
        var store = await administration.HashStoreAsync(Cancellation);
        Assert.Equal(store, await administration.HashStoreAsync(Cancellation));
        await client.PutAsync("kept", "newest", cancellationToken: Cancellation);
        Assert.NotEqual(store, await administration.HashStoreAsync(Cancellation));
        Assert.NotEqual(hash.Hash, (await administration.HashKeysAsync(cancellationToken: Cancellation)).Hash);
        Assert.Equal(hash, await administration.HashKeysAsync(last, Cancellation));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task An_etcd_leader_is_found_and_hands_over()
    {
        // Long timeouts prevent spontaneous elections on a busy machine.
        await using var group = await RaftGroup.Start(Product.Etcd, 3, Cancellation, "--heartbeat-interval=500", "--election-timeout=5000");
        await HandsOver(group.Servers);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_Granary_leader_is_found_and_hands_over()
    {
        await using var group = await RaftGroup.Start(Product.Granary, 3, Cancellation, "--election-timeout=10000");
        await HandsOver(group.Servers);
    }

    [Fact]
    public async Task Within_the_cluster_there_is_what_an_operator_does()
    {
        await using var client = InProcessServer.Shared!.Client;
        var administration = client.Administration;
        var kept = (await client.PutAsync("operated", "1", cancellationToken: Cancellation)).Revision;
        var hash = await administration.HashKeysAsync(kept, Cancellation);
        var status = await client.GetStatusAsync(Cancellation);
        Assert.Equal((status.MemberId, kept), (hash.MemberId, hash.Revision));
        await client.PutAsync("operated", "2", cancellationToken: Cancellation);
        await administration.DefragmentAsync(Cancellation);
        Assert.Equal(hash, await administration.HashKeysAsync(kept, Cancellation));
        Assert.NotEqual(0u, await administration.HashStoreAsync(Cancellation));

        await administration.MoveLeaderAsync(status.LeaderId, Cancellation);
        Assert.Equal(
            StatusCode.FailedPrecondition,
            (await Assert.ThrowsAsync<GranaryException>(() => administration.MoveLeaderAsync(1234, Cancellation))).StatusCode);
    }

    private static async Task HandsOver(IReadOnlyList<Server> servers)
    {
        await using var client = new GranaryClient([.. servers.Select(static server => server.Address)]);
        var administration = client.Administration;
        var members = await administration.ListMembersAsync(Cancellation);
        Assert.Equal(servers.Count, members.Count);
        var first = (await client.GetStatusAsync(Cancellation)).LeaderId;
        foreach (var member in members.Where(member => member.Id != first).Concat(members))
        {
            await administration.MoveLeaderAsync(member.Id, Cancellation);
            await Eventually.Holds(
                "it leads",
                async () =>
                    await client.GetStatusAsync(Cancellation) is var status && (status.MemberId, status.LeaderId) == (member.Id, member.Id),
                Generous,
                Cancellation);
        }

        var refused = await Assert.ThrowsAsync<GranaryException>(() => administration.MoveLeaderAsync(1234, Cancellation));
        Assert.Equal(("etcdserver: bad leader transferee", false), (refused.Message, refused.MayHaveHappened));
        var follower = servers.First(server => !members[^1].ClientUrls.Contains(server.Address));
        await using var another = new GranaryClient(follower.Address);
        refused = await Assert.ThrowsAsync<GranaryException>(() => another.Administration.MoveLeaderAsync(members[0].Id, Cancellation));
        Assert.Equal(("etcdserver: not leader", false), (refused.Message, refused.MayHaveHappened));
    }

    private static async Task Denied(Func<Task> call) => Assert.Equal(StatusCode.PermissionDenied, (await Assert.ThrowsAsync<GranaryException>(call)).StatusCode);
}
