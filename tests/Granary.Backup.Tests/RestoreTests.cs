using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Granary.Backup.Format;
using Granary.Backup.Histories;
using Granary.Snapshots.Tests;
using Granary.Storage.Replicas;
using Granary.Storage.Stores.Rocks;

namespace Granary.Backup.Tests;

/// <summary>The commands that read a backup, as an operator uses them.</summary>
public sealed class RestoreTests : BackupTest
{
    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Etcd)]
    public async Task The_manuals_accident_is_undone_by_its_commands()
    {
        await using var server = await StartServer();
        var page = await File.ReadAllTextAsync(Path.Combine(Repository.Root, "docs/operations/backup.md"), Cancellation);
        var section = page.Split("\n## ").Single(static part => part.StartsWith("Undo an accident", StringComparison.Ordinal));
        var steps = section.Split("```console\n").Skip(1).SelectMany(static block => ("\n" + block.Split("```")[0]).Split("\n$ ").Skip(1)).ToList();
        Assert.True(steps.Count >= 6);
        foreach (var lines in steps.Select(static step => step.TrimEnd().Split('\n')))
        {
            await BackedUp(server);
            var words = lines[0].Replace("file:///mnt/backups/granary", Url, StringComparison.Ordinal).Split(' ');
            var run = words[0] == "etcdctl" ? await Tool.Etcdctl(server, Cancellation, words[1..])
                : await Tool.End(Tool.StartGranary([("ETCDCTL_ENDPOINTS", server.Endpoint)], words[1..]), Cancellation);
            MustSucceed(run);
            var printed = words.Contains("changes") ? run.All : run.Error + run.Output;
            Assert.Equal(WithoutTimes(string.Join('\n', lines[1..])), WithoutTimes(printed.TrimEnd()));
        }

        static string WithoutTimes(string text) => Regex.Replace(text, "[0-9-]{10}T[0-9:.]{12}Z", "TIME");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_time_selects_the_writes_that_were_acknowledged_before_it()
    {
        await using var server = await StartServer();
        await BackedUp(server);
        await Put(server, "a", "before");
        var between = DateTimeOffset.UtcNow.AddMilliseconds(1);
        await Eventually.Holds(
            "the clock has advanced", () => Task.FromResult(DateTimeOffset.UtcNow > between.AddMilliseconds(2)), Deadline, Cancellation);
        await Put(server, "a", "after");
        await BackedUp(server);

        await using var then = await Restored(["--to-time", between.ToOffset(TimeSpan.FromHours(-5)).ToString("O")]);
        MustEqual(["a=before"], await Contents(then), "key-values");
        await using var now = await Restored(["--to-time", "0s", "--bump-revision", "1000", "--mark-compacted"]);
        MustEqual(["a=after"], await Contents(now), "key-values");
        Assert.Equal(1003, (await All(now)).Header.Revision);

        MustFail(await Backup("restore", "--data-dir", PathOf("new"), "--to-time", "15h"), "The oldest restorable point is revision 1");
        Assert.Equal(2, (await Backup("restore", "--data-dir", PathOf("new"), "--to-time", "2020-01-01T10:00:00")).ExitCode);
        MustFail(await Backup("restore", "--data-dir", PathOf("new"), "--to-time", RestorePoint.Format(between.AddDays(1))), "in the future");
        MustFail(await Backup("restore", "--data-dir", PathOf("new"), "--to-revision", "4"), "The newest restorable point is revision 3");
        Assert.Empty(Directory.GetFileSystemEntries(PathOf(""), "new*"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task Etcd_restores_a_base_as_it_is_and_any_revision_from_the_output()
    {
        await using var server = await StartServer("--backup-base-interval=1s");
        var compacted = await Workload.Fill(server, 2000, seed: 1, Cancellation);
        var revision = await BackedUp(server);
        await Eventually.Holds(
            "a base has the last revision",
            () => Task.FromResult(Objects().Exists(one => one.IsBase && one.Revision == revision)),
            Deadline,
            Cancellation);
        await using var fromBase = await EtcdOf(Path.Combine(Folder, Objects().FindLast(static one => one.IsBase)!.Name));
        await MustBeAlike(server, fromBase, compacted);

        MustSucceed(await Backup("restore", "--output", PathOf("past.db"), "--to-revision", $"{revision - 100}"));
        await using var fromOutput = await EtcdOf(PathOf("past.db"));
        MustEqual((await All(server, revision - 100)).Kvs, (await All(fromOutput)).Kvs, "key-values");
        MustFail(await Backup("restore", "--output", PathOf("past.db")), "exists already");
        Assert.Empty(Directory.GetDirectories(PathOf(""), "granary-restore-*"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task Authentication_survives_unless_it_is_disabled_and_the_status_hides_the_location_from_other_users()
    {
        await using var server = await StartServer("--bcrypt-cost=4");
        await BackedUp(server);
        foreach (var command in (string[])["user add root:pw", "user add ann:pw", "user grant-role root root", "auth enable"])
        {
            MustSucceed(await Tool.Etcdctl(server, Cancellation, command.Split(' ')));
        }

        Assert.Contains(
            Url,
            (await Tool.Granary(Cancellation, "status", "--endpoints", server.Endpoint, "--user", "root:pw")).Output,
            StringComparison.Ordinal);
        var status = JsonElement.Parse(
            (await Tool.Granary(Cancellation, "status", "--json", "--endpoints", server.Endpoint, "--user", "ann:pw")).Output);
        Assert.Equal("", status.GetProperty("backup").GetProperty("url").GetString());
        await server.Stop(Cancellation);

        await using var secured = await Restored([]);
        Assert.NotEqual(0, (await Tool.Etcdctl(secured, Cancellation, "put", "a", "1")).ExitCode);
        MustSucceed(await Tool.Etcdctl(secured, Cancellation, "--user", "root:pw", "put", "a", "1"));
        await using var open = await Restored(["--auth-disabled"]);
        await Put(open, "a", "1");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task A_recovery_skips_keys_without_their_lease_and_adapts_to_the_servers_txn_limit()
    {
        await using var server = await StartServer("--max-txn-ops=7");
        await BackedUp(server);
        var leases = new Lease.LeaseClient(server.Channel);
        foreach (var id in (long[])[1, 2])
        {
            await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = 5000 }, cancellationToken: Cancellation);
            await Put(server, $"app/lease{id}", "held", id);
        }

        await Task.WhenAll(Enumerable.Range(0, 250).Select(number => Put(server, $"app/{number}", "old")));
        var (revision, before) = (await BackedUp(server), await Contents(server));
        MustSucceed(await Tool.Etcdctl(server, Cancellation, "del", "--prefix", "app/"));
        await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 2 }, cancellationToken: Cancellation);
        await Task.WhenAll(Put(server, "app/0", "changed"), Put(server, "app/new", "new"), Put(server, "outside", "new"));
        string[] recover = ["--prefix", "app/", "--to-revision", $"{revision}", "--endpoints", server.Endpoint, "--work-dir", PathOf("work"), "--yes"];

        var missing = await Backup("recover", [.. recover, "--missing-only"]);
        Assert.Contains("Keys created: 250, updated: 0, deleted: 0.", missing.All, StringComparison.Ordinal);
        Assert.Contains("Skipped, because their leases no longer exist: 1.", missing.Output, StringComparison.Ordinal);
        Assert.Contains("Keys created: 0, updated: 1, deleted: 1.", (await Backup("recover", recover)).All, StringComparison.Ordinal);
        MustEqual([.. before.Except(["app/lease2=held"]), "outside=new"], await Contents(server), "key-values");
        Assert.Equal(1, (await All(server)).Kvs.Single(static kv => kv.Key.ToStringUtf8() == "app/lease1").Lease);
        Assert.Empty(Directory.GetFileSystemEntries(PathOf("work")));

        await using var other = await Server.Start(Product.Granary, Cancellation);
        MustFail(await Backup("recover", "--prefix", "app/", "--to-revision", "2", "--endpoints", other.Endpoint, "--yes"), "has no history of the cluster");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task With_a_key_no_object_reveals_data_and_a_point_needs_the_key_of_its_time()
    {
        var (first, second) = (PathOf("first.key"), PathOf("second.key"));
        await File.WriteAllTextAsync(first, new string('a', 64), Cancellation);
        await File.WriteAllTextAsync(second, new string('b', 64), Cancellation);
        await using var server = await StartServer($"--backup-key-file={first}", "--backup-base-interval=200ms");
        await Put(server, "confidential", "confidential");
        await Eventually.Holds(
            "a base has the key",
            () => Task.FromResult(Objects().Exists(static one => one is { IsBase: true, Revision: 2 })),
            Deadline,
            Cancellation);
        await server.Stop(Cancellation);
        server.Flags.Add($"--backup-key-file={second}");
        server.Flags.Add("--backup-base-interval=24h");
        await server.StartAgain(Cancellation);
        await Put(server, "confidential", "still confidential");
        await server.Stop(Cancellation);

        Assert.All(Directory.GetFiles(Folder, "*", SearchOption.AllDirectories), static file => Assert.Equal(-1, File.ReadAllBytes(file).AsSpan().IndexOf("confidential"u8)));
        MustFail(await Backup("verify"), "is encrypted: pass");
        MustFail(await Backup("restore", "--data-dir", PathOf("new"), "--key-file", first), "another key");
        await using var restored = await Restored(["--key-file", first, "--key-file", second]);
        MustEqual(["confidential=still confidential"], await Contents(restored), "key-values");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Members_that_restore_the_same_revision_form_a_cluster()
    {
        await using var original = await StartServer();
        await BackedUp(original);
        var compacted = await Workload.Fill(original, 1000, seed: 2, Cancellation);
        var revision = await BackedUp(original);
        await using var first = Server.NotStarted(Product.Granary, "--engine=raft");
        await using var second = Server.NotStarted(Product.Granary, "--engine=raft");
        foreach (var member in (Server[])[first, second])
        {
            string[] identity =
            [
                $"--name={member.MemberName}", $"--initial-advertise-peer-urls={member.PeerAddress}",
                $"--initial-cluster={first.MemberName}={first.PeerAddress},{second.MemberName}={second.PeerAddress}",
            ];
            MustFail(await Backup("restore", ["--data-dir", member.DataDirectory, "--to-time", "1s", .. identity]), "the same point");
            MustSucceed(await Backup("restore", ["--data-dir", member.DataDirectory, "--to-revision", $"{revision}", .. identity]));
            Array.ForEach([.. identity, $"--listen-peer-urls={member.PeerAddress}", "--election-timeout=5000"], member.Flags.Add);
        }

        await Task.WhenAll(first.StartAgain(Cancellation), second.StartAgain(Cancellation));
        await MustBeAlike(original, second, compacted);
        Assert.Equal(revision + 1, (await Put(first, "next", "")).Header.Revision);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_recovery_right_after_the_accident_waits_for_the_upload()
    {
        await using var server = await StartServer("--backup-interval=1h", "--backup-buffer-bytes=1MiB");
        await BackedUp(server);
        await Put(server, "app/a", "good");
        await Put(server, "app/a", "bad");
        var early = await Backup("restore", "--data-dir", PathOf("new"), "--to-revision", "2");
        MustFail(early, "may be pending");
        Assert.DoesNotContain("--to-revision", early.All, StringComparison.Ordinal);

        var recovery = Tool.StartGranary(
            "backup", "recover", Url, "--prefix=app/", "--to-revision=2", "--yes", "--endpoints", server.Endpoint);
        Assert.Contains(
            "not in the backup yet; waiting", await recovery.StandardError.ReadLineAsync(Cancellation), StringComparison.Ordinal);

        // A quarter of the buffer starts an upload.
        await Put(server, "filler", new string('v', 400_000));
        MustSucceed(await Tool.End(recovery, Cancellation));
        Assert.Equal("app/a=good", (await Contents(server))[0]);
    }

    // The fixture must never be regenerated: every later release has to restore it. It has an encrypted base, and encrypted and plain change files.
    [Fact]
    [OwnProcesses]
    public async Task A_backup_of_format_1_is_restored()
    {
        var fixture = Path.GetRelativePath(".", Path.Combine(Repository.Root, "tests/Granary.Backup.Tests/Format1"));
        var run = await Tool.Granary(
            Cancellation,
            [
                "backup", "restore", fixture, "--key-file", Path.Combine(fixture, "test-key.txt"), "--require-encryption=false",
                "--data-dir", PathOf("data"),
            ]);
        MustSucceed(run);
        using var replica = new Replica(new RocksStore(new RocksStoreOptions { Directory = PathOf("data/store") }));
        using var view = replica.View();
        Assert.Equal((7, 3, "ann", 5), (view.Revision, view.CompactedRevision, Assert.Single(view.Auth.Users.Keys), Assert.Single(view.Limits.All).MaxKeys));
        Assert.Equal(("2", null, 9), (view.Find(Bytes("a"), 7)!.Value.ToStringUtf8(), view.Find(Bytes("b"), 7), view.Find(Bytes("c"), 7)!.Lease));
        Assert.Equal(100_000, view.GrantedTtlSeconds(9));
    }

    [Fact]
    public void A_key_is_the_same_however_an_editor_saves_it()
    {
        var (text, file) = (Convert.ToBase64String(Enumerable.Range(0, 64).Select(static number => (byte)number).ToArray()), PathOf("key"));
        var ids =
            from encoding in (Encoding[])[new UTF8Encoding(false), Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode]
            from saved in (string[])[text, text + "\n", $" {text}\r\n\r\n", text.Insert(64, "\n")]
            select IdOf([.. encoding.Preamble, .. encoding.GetBytes(saved)]);
        Assert.NotEqual(Assert.Single(ids.Distinct()), IdOf(Convert.FromBase64String(text)));
        Assert.Throws<FormatException>(() => IdOf("password\n"u8.ToArray()));
        Assert.Throws<FormatException>(() => BackupKey.Read("/dev/zero"));

        ulong IdOf(byte[] content)
        {
            File.WriteAllBytes(file, content);
            return BackupKey.Read(file).Id;
        }
    }

    [Theory]
    [InlineData("s3://KEYID:hunter2@bucket/prefix", "credentials do not belong in the URL")]
    [InlineData("s3://KEYID:hunter2/x@bucket", "credentials do not belong in the URL")]
    [InlineData("s3://bucket?secret=hunter2", "the parameters of an S3 URL are")]
    [InlineData("s3://bucket?endpoint=https://me:hunter2@127.0.0.1", "credentials do not belong in the URL")]
    [InlineData("file://relative/hunter2", "with an absolute path")]
    [InlineData("s3:/hunter2", "s3://BUCKET/PREFIX")]
    [InlineData("me@host:hunter2", "s3://BUCKET/PREFIX")]
    [InlineData("~/hunter2", "~ is not expanded")]
    [InlineData("https://hunter2", "s3://BUCKET/PREFIX")]
    public void An_invalid_url_is_explained_without_repeating_it(string url, string explanation)
    {
        var message = Assert.Throws<FormatException>(() => Granary.Backup.Targets.BackupUrl.Parse(url)).Message;
        Assert.Contains(explanation, message, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", message, StringComparison.Ordinal);
    }
}
