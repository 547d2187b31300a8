using System.Text.RegularExpressions;
using Google.Protobuf;

namespace Granary.Snapshots.Tests;

/// <summary>
/// An import into a running server copies the source's data and follows its changes. A second run sends only what is missing.
/// </summary>
[Needs(Need.Etcd)]
public sealed partial class LiveImportTests : SnapshotTest
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(60);

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_running_server_gets_everything_and_follows_until_interrupted()
    {
        await using var etcd = await Server.Start(Product.Etcd, Cancellation);
        await using var granary = await Server.Start(Product.Granary, Cancellation);
        await Workload.Fill(etcd, 3000, seed: 1, Cancellation);
        await new Protos.Lease.LeaseClient(etcd.Channel)
            .LeaseGrantAsync(new LeaseGrantRequest { ID = 99, TTL = 3600 }, cancellationToken: Cancellation);
        await Put(etcd, "leased", "1", lease: 99);

        using var import = Tool.StartGranary("import", "--from", etcd.Endpoint, "--to", granary.Endpoint);
        await MustBecomeAlike(etcd, granary);
        Assert.Equal([Bytes("leased")], await Attached(granary, 99));

        for (var i = 0; i < 200; i++)
        {
            await Put(etcd, $"key/{i % 20}", $"{i}");
        }

        var kv = new KV.KVClient(etcd.Channel);
        await kv.DeleteRangeAsync(
            new DeleteRangeRequest { Key = Bytes("key/1"), RangeEnd = Bytes("key/2") }, cancellationToken: Cancellation);
        await MustBecomeAlike(etcd, granary);
        await new Protos.Lease.LeaseClient(etcd.Channel)
            .LeaseRevokeAsync(new LeaseRevokeRequest { ID = 99 }, cancellationToken: Cancellation);
        await MustBecomeAlike(etcd, granary);
        Assert.DoesNotContain((await All(granary)).Kvs, pair => pair.Key.ToStringUtf8() == "leased");

        Signals.Send(import, Signals.Interrupt);
        var run = await Tool.End(import, Cancellation);
        MustSucceed(run);
        Assert.Contains($"up to revision {(await All(etcd)).Header.Revision}", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Trait(Tier.Name, Tier.Native)]
    public async Task The_import_of_a_quiet_prefix_reports_the_prefix_and_the_current_revision(Product product)
    {
        await using var source = await Server.Start(product, Cancellation);
        await using var target = await Server.Start(Product.Granary, Cancellation);
        using var import = Tool.StartGranary("import", "--from", source.Endpoint, "--to", target.Endpoint, "--prefix=/a/");
        await Put(source, "/a/copied", "1");
        await MustBecomeAlike(source, target);
        await Put(source, "/a/mirrored", "1");
        await MustBecomeAlike(source, target);
        for (var i = 0; i < 100; i++)
        {
            await Put(source, "/b/other", "1");
        }

        Signals.Send(import, Signals.Interrupt);
        var run = await Tool.End(import, Cancellation);
        MustSucceed(run);
        Assert.Matches($"has the prefix \"/a/\" of .* up to revision {(await All(source)).Header.Revision}", run.Error);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_killed_import_resumes_at_its_position()
    {
        await using var etcd = await Server.Start(Product.Etcd, Cancellation);
        await using var granary = await Server.Start(Product.Granary, Cancellation);
        await Workload.Fill(etcd, 20_000, seed: 2, Cancellation);
        using (var import = Tool.StartGranary("import", "--from", etcd.Endpoint, "--to", granary.Endpoint))
        {
            await Eventually.Holds("some was copied", async () => (await All(granary)).Count > 500, Deadline, Cancellation);
            import.Kill();
            await import.WaitForExitAsync(Cancellation);
        }

        var there = (await All(granary)).Count;
        var all = (await All(etcd)).Count;
        var again = await Tool.Granary(Cancellation, "import", "--from", etcd.Endpoint, "--to", granary.Endpoint, "--once");
        MustSucceed(again);
        await MustBecomeAlike(etcd, granary);
        // One txn may have been in flight when the import was killed.
        Assert.InRange(Written(again), all - there - 100, all - there);

        var idle = await Tool.Granary(Cancellation, "import", "--from", etcd.Endpoint, "--to", granary.Endpoint, "--once");
        MustSucceed(idle);
        Assert.Equal(0, Written(idle));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_source_with_users_is_followed_through_its_restart()
    {
        await using var etcd = await Server.Start(Product.Etcd, Cancellation, "--bcrypt-cost=4");
        await using var granary = await Server.Start(Product.Granary, Cancellation);
        foreach (var command in (string[])["put a 1", "user add root:secret", "user grant-role root root", "auth enable"])
        {
            MustSucceed(await Tool.Etcdctl(etcd, Cancellation, command.Split(' ')));
        }

        using var import = Tool.StartGranary("import", "--from", etcd.Endpoint, "--user", "root:secret", "--to", granary.Endpoint);
        await Has("a");

        // After a restart, etcd no longer accepts the tokens that it issued.
        await etcd.Kill(Cancellation);
        await etcd.StartAgain(Cancellation);
        MustSucceed(await Tool.Etcdctl(etcd, Cancellation, "--user", "root:secret", "put", "b", "1"));
        await Has("b");
        Signals.Send(import, Signals.Interrupt);
        MustSucceed(await Tool.End(import, Cancellation));

        Task Has(string key) => Eventually.Holds(
            "it is in the target",
            async () => (await All(granary)).Kvs.Any(pair => pair.Key.ToStringUtf8() == key),
            Deadline,
            Cancellation);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Keys_that_only_the_target_has_are_kept_by_default()
    {
        await using var etcd = await Server.Start(Product.Etcd, Cancellation);
        await using var granary = await Server.Start(Product.Granary, Cancellation);
        await Put(etcd, "a", "1");
        await Put(granary, "mine", "1");
        MustSucceed(await Tool.Granary(Cancellation, "import", "--from", etcd.Endpoint, "--to", granary.Endpoint, "--once"));
        Assert.Equal(["a", "mine"], (await All(granary)).Kvs.Select(pair => pair.Key.ToStringUtf8()));
        MustSucceed(await Tool.Granary(Cancellation, "import", "--from", etcd.Endpoint, "--to", granary.Endpoint, "--once", "--delete"));
        Assert.Equal(["a"], (await All(granary)).Kvs.Select(pair => pair.Key.ToStringUtf8()));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_target_that_is_killed_and_comes_back_catches_up()
    {
        await using var etcd = await Server.Start(Product.Etcd, Cancellation);
        await using var granary = await Server.Start(Product.Granary, Cancellation);
        await Put(etcd, "a", "1");
        await Put(etcd, "b", "1");
        using var import = Tool.StartGranary("import", "--from", etcd.Endpoint, "--to", granary.Endpoint);

        // Before this line, losing the target would count as a failure to copy.
        while (await import.StandardError.ReadLineAsync(Cancellation) is { } line && !line.Contains("following", StringComparison.Ordinal))
        {
        }

        await MustBecomeAlike(etcd, granary);
        await granary.Kill(Cancellation);
        await Put(etcd, "a", "2");
        await new KV.KVClient(etcd.Channel).DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("b") }, cancellationToken: Cancellation);
        await granary.StartAgain(Cancellation);
        await MustBecomeAlike(etcd, granary);
        Signals.Send(import, GranaryProgram.StopSignal);
        MustSucceed(await Tool.End(import, Cancellation));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_lease_that_ends_in_the_target_alone_comes_back_with_all_of_its_keys()
    {
        await using var etcd = await Server.Start(Product.Etcd, Cancellation);
        await using var granary = await Server.Start(Product.Granary, Cancellation);
        await new Protos.Lease.LeaseClient(etcd.Channel)
            .LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 3600 }, cancellationToken: Cancellation);
        await Put(etcd, "a", "1", lease: 7);
        await Put(etcd, "b", "1", lease: 7);
        using var import = Tool.StartGranary("import", "--from", etcd.Endpoint, "--to", granary.Endpoint);
        for (var i = 0; i < 3; i++)
        {
            await MustBecomeAlike(etcd, granary);
            await new Protos.Lease.LeaseClient(granary.Channel)
                .LeaseRevokeAsync(new LeaseRevokeRequest { ID = 7 }, cancellationToken: Cancellation);
            await Put(etcd, "b", $"again {i}", lease: 7);
        }

        await MustBecomeAlike(etcd, granary);
        Signals.Send(import, GranaryProgram.StopSignal);
        MustSucceed(await Tool.End(import, Cancellation));
    }

    private static async Task MustBecomeAlike(Server source, Server target)
    {
        var expected = Content(await All(source));
        await Eventually.Holds(
            "the target has what the source has", async () => Content(await All(target)) == expected, Deadline, Cancellation);
    }

    // Keys, values and leases; revisions are the target's own.
    private static string Content(RangeResponse all) =>
        string.Join('\n', all.Kvs.Select(pair => $"{pair.Key.ToBase64()} {pair.Value.ToBase64()} {pair.Lease}"));

    private static async Task<IReadOnlyList<ByteString>> Attached(Server server, long lease) =>
        (await new Protos.Lease.LeaseClient(server.Channel).LeaseTimeToLiveAsync(
            new LeaseTimeToLiveRequest { ID = lease, Keys = true }, cancellationToken: Cancellation)).Keys;

    private static long Written(Tool run) =>
        long.Parse(WrittenCount().Match(run.Error).Groups[1].Value, System.Globalization.CultureInfo.InvariantCulture);

    [GeneratedRegex(@"(\d+) were written")]
    private static partial Regex WrittenCount();
}
