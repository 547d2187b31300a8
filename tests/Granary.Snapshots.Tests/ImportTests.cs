using Google.Protobuf;
using Grpc.Core;

namespace Granary.Snapshots.Tests;

/// <summary>
/// An import into a data directory through the API is exact, even if the source is busy, compacts, or has an unreliable connection.
/// </summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ImportTests : SnapshotTest
{
    private const int Keys = 20_000;

    // The amount of data imported over interrupted connections.
    private const int Megabytes = 300;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task The_copy_equals_the_source_with_all_its_history(Product product)
    {
        await using var source = await Server.Start(product, Cancellation);
        var compacted = await Workload.Fill(source, Keys, seed: 3, Cancellation);
        await using var target = await Imported(source.Endpoint, null);
        await MustBeAlike(source, target, compacted, compacted, compacted + 1, compacted + 77, compacted + 200);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_source_that_was_never_compacted_comes_with_every_change_there_ever_was(Product product)
    {
        await using var source = await Server.Start(product, Cancellation);
        await using (var empty = await Imported(source.Endpoint, null))
        {
            Assert.Equal(1, (await All(empty)).Header.Revision);
        }

        for (var i = 0; i < 5_000; i++)
        {
            await Put(source, $"k{i % 37}", $"{i}");
        }

        await using var target = await Imported(source.Endpoint, null);
        await MustBeAlike(source, target, 0, 1, 2, 1_000, 4_999);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_source_compacted_to_its_last_revision_comes_as_it_is(Product product)
    {
        await using var source = await Server.Start(product, Cancellation);
        for (var i = 0; i < 20; i++)
        {
            await Put(source, $"k{i % 7}", $"{i}");
        }

        await Compact(source, 21);
        await using var target = await Imported(source.Endpoint, null);
        await MustBeAlike(source, target, 21, 21);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Needs(Need.Etcd)]
    public async Task Ten_cuts_have_less_than_a_tenth_sent_again(bool isCompacted)
    {
        await using var source = await Server.Start(Product.Etcd, Cancellation);
        var compacted = await FillLarge(source, isCompacted);
        await using var whole = TcpProxy.To(source);
        await using (var target = await Imported(whole.Endpoint, null))
        {
            Assert.InRange(whole.Sent, Megabytes * 800_000L, Megabytes * 1_300_000L);
        }

        await using var cutting = TcpProxy.Cutting(source, whole.Sent / 11, cuts: 10);
        await using (var target = await Imported(cutting.Endpoint, "; resuming"))
        {
            await MustBeAlike(source, target, compacted);
        }

        Assert.Equal(0, cutting.CutsLeft);
        Assert.True(cutting.Sent < whole.Sent * 1.1, $"{cutting.Sent} bytes instead of {whole.Sent}");
        TestContext.Current.SendDiagnosticMessage($"{cutting.Sent - whole.Sent} of {whole.Sent} bytes were sent again");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Needs(Need.Etcd)]
    public async Task A_source_that_compacts_meanwhile_comes_as_of_then(bool compactsWhatWasNotFetched)
    {
        await using var source = await Server.Start(Product.Etcd, Cancellation);
        await Workload.Fill(source, Keys, seed: 5, Cancellation);
        var compacted = 0L;
        await using var proxy = TcpProxy.Cutting(source, 1_500_000, cuts: 1, whenCut: async () =>
        {
            var before = (await All(source)).Header.Revision;
            for (var i = 0; i < 300; i++)
            {
                await Put(source, $"key/{i * 61 % Keys:D7}", $"again {i}");
                if (i % 3 == 0)
                {
                    await new KV.KVClient(source.Channel).DeleteRangeAsync(
                        new DeleteRangeRequest { Key = Bytes($"key/{i * 67 % Keys:D7}") }, cancellationToken: Cancellation);
                }
            }

            compacted = compactsWhatWasNotFetched ? (await All(source)).Header.Revision - 10 : before;
            await Compact(source, compacted);
        });
        await using var target = await Imported(proxy.Endpoint, compactsWhatWasNotFetched ? "starts again" : "; resuming");
        await MustBeAlike(source, target, compacted, compacted, compacted + 5);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_long_history_comes_as_a_snapshot_and_when_that_breaks_off_by_keys_and_changes()
    {
        await using var source = await Server.Start(Product.Etcd, Cancellation);
        await Parallel.ForEachAsync(
            Enumerable.Range(0, 51_000),
            new ParallelOptions { MaxDegreeOfParallelism = 100, CancellationToken = Cancellation },
            async (i, _) => await Put(source, $"k{i % 1_000}", $"{i}"));
        await using (var target = await Imported(source.Endpoint, null))
        {
            await MustBeAlike(source, target, 0, 10_000);
        }

        await using var proxy = TcpProxy.Cutting(source, 1_000_000, cuts: 3);
        await using (var target = await Imported(proxy.Endpoint, "keys and changes are fetched instead"))
        {
            await MustBeAlike(source, target, 0, 10_000);
        }

        Assert.Equal(0, proxy.CutsLeft);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_busy_source_is_copied_as_it_was_at_one_revision()
    {
        await using var source = await Server.Start(Product.Etcd, Cancellation);
        await Workload.Fill(source, Keys, seed: 7, Cancellation);
        using var done = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var writing = Parallel.ForEachAsync(
            Enumerable.Range(0, 4),
            new ParallelOptions { MaxDegreeOfParallelism = 4, CancellationToken = Cancellation },
            async (writer, token) =>
        {
            var leases = new Protos.Lease.LeaseClient(source.Channel);
            for (var i = 0; !done.IsCancellationRequested; i++)
            {
                // A key exists as long as its lease does.
                var lease = (await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 1000 }, cancellationToken: token)).ID;
                await Put(source, $"leased/{writer}/{i % 10}", $"{i}", lease);
                await Put(source, $"left/{writer}", $"{i}");
                await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease }, cancellationToken: token);
            }
        });
        await using var proxy = TcpProxy.Cutting(source, 1_000_000, cuts: 3);
        await using var target = await Imported(proxy.Endpoint, "; resuming");
        await done.CancelAsync();
        await writing;

        var there = await All(target);
        var asOfThen = await All(source, there.Header.Revision);
        MustEqual(asOfThen.Kvs, there.Kvs, "pairs");
        var granted = (await new Protos.Lease.LeaseClient(target.Channel).LeaseLeasesAsync(
            new LeaseLeasesRequest(), cancellationToken: Cancellation))
            .Leases.Select(lease => lease.ID).ToHashSet();
        Assert.All(there.Kvs.Where(pair => pair.Lease != 0), pair => Assert.Contains(pair.Lease, granted));
        await target.Stop(Cancellation);
        MustSucceed(await Tool.Granary(Cancellation, "check", target.DataDirectory));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_source_with_users_is_fetched_as_a_snapshot()
    {
        await using var source = await Server.Start(Product.Etcd, Cancellation);
        await Put(source, "k", "v");
        await new Auth.AuthClient(source.Channel)
            .UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "secret" }, cancellationToken: Cancellation);
        await using var target = Server.NotStarted(Product.Granary);
        var run = await Tool.Granary(Cancellation, "import", "--from", source.Endpoint, "--data-dir", target.DataDirectory);
        MustSucceed(run);
        Assert.Contains("1 users and 0 roles", run.Error, StringComparison.Ordinal);
        await target.StartAgain(Cancellation);
        await MustBeAlike(source, target, 0);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task An_import_logs_in_again_when_the_source_rejects_its_token()
    {
        await using var source = await Server.Start(Product.Etcd, Cancellation, "--bcrypt-cost=4");
        await Put(source, "large", new string('v', 1_000_000));
        await Etcdctl("user add root:secret", "user grant-role root root", "auth enable");

        // Disabling authentication invalidates all tokens.
        await using var proxy = TcpProxy.Cutting(
            source, 500_000, cuts: 1, whenCut: () => Etcdctl("--user root:secret auth disable", "auth enable"));
        var run = await Tool.Granary(
            Cancellation, "import", "--from", proxy.Endpoint, "--user", "root:secret", "--data-dir", PathOf("data"));
        MustSucceed(run);
        Assert.Equal(0, proxy.CutsLeft);

        // The rejected token does not count as another lost connection.
        Assert.Single(run.Error.Split('\n'), static line => line.Contains("lost the connection", StringComparison.Ordinal));

        async Task Etcdctl(params string[] commands)
        {
            foreach (var command in commands)
            {
                MustSucceed(await Tool.Etcdctl(source, Cancellation, command.Split(' ')));
            }
        }
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_user_is_an_error_if_the_source_has_authentication_disabled()
    {
        await using var source = await Server.Start(Product.Etcd, Cancellation);
        var run = await Tool.Granary(
            Cancellation, "import", "--from", source.Endpoint, "--user", "root:secret", "--data-dir", PathOf("data"));
        Assert.Equal(1, run.ExitCode);
        Assert.Contains("authentication is not enabled", run.Error, StringComparison.Ordinal);
        Assert.Empty(Directory.EnumerateFileSystemEntries(PathOf("")));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_source_that_stays_unreachable_times_out_and_leaves_no_files()
    {
        await using var source = await Server.Start(Product.Etcd, Cancellation);
        await source.Kill(Cancellation);
        var run = await Tool.Granary(Cancellation, "import", "--from", source.Endpoint, "--data-dir", PathOf("data"));
        Assert.Equal(1, run.ExitCode);
        Assert.Contains("cannot be reached", run.Error, StringComparison.Ordinal);
        Assert.Empty(Directory.EnumerateFileSystemEntries(PathOf("")));
    }

    /// <summary>Imports from an endpoint, checks for an expected message, and starts a server on the result.</summary>
    private static async Task<Server> Imported(string endpoint, string? said)
    {
        var target = Server.NotStarted(Product.Granary);
        var run = await Tool.Granary(Cancellation, "import", "--from", endpoint, "--data-dir", target.DataDirectory);
        MustSucceed(run);
        if (said is not null)
        {
            Assert.Contains(said, run.Error, StringComparison.Ordinal);
        }

        await target.StartAgain(Cancellation);
        return target;
    }

    private static async Task Compact(Server server, long revision) =>
        await new KV.KVClient(server.Channel)
            .CompactAsync(new CompactionRequest { Revision = revision, Physical = true }, cancellationToken: Cancellation);

    /// <summary>
    /// Returns the compacted revision. Values range from small to large, and a tenth are replaced. They are random, so that they cannot be
    /// compressed in transit.
    /// </summary>
    private static async Task<long> FillLarge(Server server, bool isCompacted)
    {
        var kv = new KV.KVClient(server.Channel);
        var random = new Random(11);
        var bytes = new byte[1 << 20];
        random.NextBytes(bytes);
        var last = 0L;
        foreach (var (part, size) in Enumerable.Range(0, Megabytes).Select(part => (part, size: 1 << random.Next(8, 19))))
        {
            var txn = new TxnRequest();
            for (var at = 0; at < bytes.Length && txn.Success.Count < 120; at += size)
            {
                txn.Success.Add(new RequestOp
                {
                    RequestPut = new PutRequest { Key = Bytes($"{part % (Megabytes * 9 / 10):D4}/{at:D7}"), Value = ByteString.CopyFrom(bytes, at, size) },
                });
            }

            for (var rest = txn.Success.Sum(put => put.RequestPut.Value.Length); rest < bytes.Length; rest += 1 << 18)
            {
                await kv.PutAsync(
                    new PutRequest { Key = Bytes($"{part:D4}/rest/{rest}"), Value = ByteString.CopyFrom(bytes, 0, Math.Min(1 << 18, bytes.Length - rest)) },
                    cancellationToken: Cancellation);
            }

            last = (await kv.TxnAsync(txn, cancellationToken: Cancellation)).Header.Revision;
        }

        if (!isCompacted)
        {
            return 0;
        }

        await Compact(server, last - 5);
        return last - 5;
    }
}
