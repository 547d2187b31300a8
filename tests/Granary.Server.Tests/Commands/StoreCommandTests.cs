using Google.Protobuf;
using Granary.Client;
using Granary.Protos.Admin;
using Granary.TestSupport;

namespace Granary.Server.Tests.Commands;

/// <summary>The life cycle of named stores on one member, from the command line.</summary>
public sealed class StoreCommandTests : StoreCommandTest
{
    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_new_store_serves_etcdctl_and_appears_in_the_list_and_in_the_metrics_of_the_alerts()
    {
        await Cluster.Found(1, Cancellation);
        Expect(0, $"etcdctl --endpoints {Cluster.AddressOf("team-a", First)} ", await Create("team-a", "--replicas=1"));
        Expect(0, "OK", await Etcdctl("team-a", "put greeting hello"));
        Assert.Matches($@"team-a\W+ready.*{First.MemberName}.* 2 ", (await Store("list")).Output);

        var metrics = "";
        await AwaitMetrics(() => metrics.Contains("granary_named_store_state{store=\"team-a\"} 1", StringComparison.Ordinal));
        var names = ((string[])["alerts.yml", "grafana/granary.json"])
            .Select(static file => File.ReadAllText(Path.Combine(Repository.Root, "silo-config", "telemetry", file)))
            .SelectMany(static text => text.Split(' ', '(', ')', '{'))
            .Where(static word => word.StartsWith("granary_named_", StringComparison.Ordinal)).ToList();
        Assert.NotEmpty(names);
        Assert.All(names, name => Assert.Matches($"\n{name}(\\{{store=\"team-a\"\\}}|(?<=host_zones)) ", metrics));

        // The last state of a deleted store would keep its alert firing.
        Expect(0, "deleted", await Store("delete team-a --yes"));
        await AwaitMetrics(() => !metrics.Contains("team-a", StringComparison.Ordinal));

        Task AwaitMetrics(Func<bool> holds) => Eventually.Holds(
            "the metrics follow the store",
            async () =>
            {
                metrics = await PlainHttp.Get($"{First.Address}/metrics", Cancellation);
                return holds();
            },
            Generous,
            Cancellation);
    }

    [Fact]
    public async Task A_retention_without_a_unit_has_the_mode_of_the_store_or_else_of_the_server()
    {
        Cluster.Prepare(Cluster.Group.Prepare(1)[0]).Flags.Add("--auto-compaction-mode=revision");
        First.Flags.Add("--raft-log-bytes=128MiB");
        await First.StartAgain(Cancellation);
        Expect(0, "200 revisions", await Create("a", "--auto-compaction-retention=200"));
        Expect(0, "300 revisions", await Store("set a --auto-compaction-retention 300"));
        Expect(0, " 1h", await Store("set a --auto-compaction-retention 1h"));
        Expect(0, " 2h", await Create("a", "--or-set", "--auto-compaction-retention=2"));
        Assert.Contains("For a named store, set --store-raft-log-bytes", First.Log, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task A_declaration_waits_for_the_cluster_and_later_changes_only_the_given_settings()
    {
        Cluster.Prepare(Cluster.Group.Prepare(1)[0]);
        var password = Path.Combine(Directory.CreateDirectory(First.Home).FullName, "password");
        await File.WriteAllTextAsync(password, "secret\n", Cancellation);
        var declaring = Tool.StartGranary(
            "store", "create", "a", $"--port={Cluster.PortOf("a")}", "--retry-for=2m", "--root-password-file", password, Endpoints);
        Assert.StartsWith("granary: retrying", await declaring.StandardError.ReadLineAsync(Cancellation), StringComparison.Ordinal);
        await First.StartAgain(Cancellation);
        var created = await Tool.End(declaring, Cancellation);
        Expect(0, "it has 1 of 3 replicas", created);
        Expect(0, "every client of the default store", created);
        Expect(0, "OK", await Etcdctl("a", "--user root:secret put k v"));

        Expect(0, "500 revisions", await Store("set a --auto-compaction-mode revision --auto-compaction-retention 500"));
        Expect(1, "exists already", await Create("a"));
        var declared = StoreStatus.Parser.ParseJson((await Create("a", "--or-set", "--quota-backend-bytes", "-1", "--json")).Output);
        Assert.Equal((-1, 500, 2), (declared.Settings.QuotaBytes, declared.Settings.Retention.Revisions, declared.Revision));
        Expect(1, "user name is empty", await Etcdctl("a", "get k"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Bad_input_names_its_cause_and_creates_nothing()
    {
        await Cluster.Found(1, Cancellation);
        Expect(1, "granary: \"Team_A\" is not a store's name", await Create("Team_A"));
        Expect(1, "needs 3 members", await Create("a", "--replicas=3"));
        Expect(2, "--auto-compaction-retention:", await Create("a", "--auto-compaction-retention=soon"));
        Expect(2, "--to-revision needs --from", await Create("a", "--to-revision=2"));
        Expect(1, "does not exist", await Create("a", "--from=missing.db"));
        Expect(1, "is empty", await Create("a", "--root-password-file=/dev/null"));
        Expect(2, "at least one setting", await Store("set a"));
        Expect(1, "there is no store", await Store("list a"));
        Expect(0, "no named stores", await Store("list --deleted"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd, Need.Terminal)]
    public async Task Deleting_needs_a_confirmation_and_can_be_undone_until_the_purge()
    {
        await Cluster.Found(1, Cancellation);
        await Cluster.Create("a", Cancellation);
        await Etcdctl("a", "put k kept");
        Expect(2, "pass --yes", await Store("delete a"));
        Expect(1, "there is no store", await Store("delete --yes", ""));
        Expect(1, "nothing was changed", await DeleteAtTerminal("y\r"));
        Expect(130, "interrupted", await DeleteAtTerminal("\u0003"));
        Expect(0, "granary store undelete a", await DeleteAtTerminal("a\r"));
        Expect(0, "a: its data is kept until", await Store("list --deleted"));
        Expect(0, "The store a ", await Store("undelete a"));
        Expect(0, "kept", await Etcdctl("a", "get k"));
        Expect(0, "and its data are deleted", await Store("delete a --purge --yes"));
        Expect(1, "no deleted store", await Store("undelete a"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task A_snapshot_of_etcd_becomes_a_store_unless_it_is_damaged()
    {
        await using var etcd = await TestSupport.Server.Start(Product.Etcd, Cancellation);
        Expect(1, "upgrade every member", await Tool.Granary(Cancellation, "store", "list", "--endpoints", etcd.Address));
        await using var client = new GranaryClient(etcd.Address);
        var value = new string('v', 1_200_000);
        await client.PutAsync("large", value, cancellationToken: Cancellation);
        var snapshot = Path.Combine(etcd.Home, "snapshot.db");
        Expect(0, "saved", await Tool.Etcdctl(etcd, Cancellation, "snapshot", "save", snapshot));
        var bytes = await File.ReadAllBytesAsync(snapshot, Cancellation);
        bytes[bytes.Length / 2] ^= 1;
        await File.WriteAllBytesAsync(snapshot + ".damaged", bytes, Cancellation);
        await Cluster.Found(1, Cancellation);

        Expect(1, "the snapshot is damaged", await Create("a", "--from", snapshot + ".damaged"));
        Expect(0, "at revision 1002", await Create("a", "--from", snapshot, "--bump-revision=1000", "--mark-compacted"));
        Assert.Equal(value, (await Etcdctl("a", "get large --print-value-only")).Output.Trim());
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task A_backup_restores_a_point_with_the_settings_that_still_fit()
    {
        Cluster.Prepare(Cluster.Group.Prepare(1)[0]);
        var backup = Path.Combine(First.Home, "backup");
        var ofStore = Path.Combine(backup, "stores", "a");
        First.Flags.Add($"--backup-url={backup}");
        First.Flags.Add("--backup-interval=1s");
        await First.StartAgain(Cancellation);
        Expect(0, "is ready", await Create("a", "--quota-backend-bytes=50MB", "--auto-compaction-retention=2", "--replicas=1"));
        await AwaitBackup(revision: 1);
        await Etcdctl("a", "put k first");
        await Etcdctl("a", "put k second");
        await AwaitBackup(revision: 3);
        Expect(0, "stores/NAME: a.", await Tool.Granary(Cancellation, "backup", "list", backup));

        string[] retention = ["--auto-compaction-mode=revision", "--auto-compaction-retention=9"];
        Expect(0, "50 MB", await Create("b", ["--from", ofStore, "--to-revision=2", .. retention]));
        Expect(0, "first", await Etcdctl("b", "get k"));
        Expect(0, "belongs to the store a", await Store("create c --from", ofStore));

        var settings = (await StatusOf("a")).Settings;
        Expect(0, "deleted", await Store("delete a --purge --yes"));
        Expect(0, "the clients of the store a may still use", await Store("create d --from", ofStore));
        Expect(0, "is ready", await Store("create a --from", ofStore));
        Assert.Equal(settings, (await StatusOf("a")).Settings);
        Expect(0, "second", await Etcdctl("a", "get k"));

        // A declaration may follow a purge, but not the loss of the cluster.
        Expect(0, "deleted", await Store("delete a --purge --yes"));
        Expect(0, "at revision 1", await Create("a", "--or-set"));
        await First.Stop(Cancellation);
        Directory.Delete(First.DataDirectory, recursive: true);
        await First.StartAgain(Cancellation);
        Expect(1, $"granary store create a --from {ofStore}", await Create("a", "--or-set"));
        Expect(0, "at revision 1", await Create("new", "--or-set"));

        Task AwaitBackup(int revision) => Eventually.Holds(
            $"the backup has revision {revision}",
            async () => (await Tool.Granary(Cancellation, "backup", "list", ofStore, "--json")).Output
                .Contains($"\"newest\":{{\"revision\":{revision},", StringComparison.Ordinal),
            Generous,
            Cancellation);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task An_encrypted_backup_supplies_its_settings_but_no_CA()
    {
        Cluster.Prepare(Cluster.Group.Prepare(1)[0]);
        var (backup, key) = (Path.Combine(First.Home, "backup"), Path.Combine(First.Home, "key"));
        var ofStore = Path.Combine(backup, "stores", "a");
        await File.WriteAllTextAsync(key, new string('k', 64), Cancellation);
        First.Flags.Add($"--backup-url={backup}");
        First.Flags.Add($"--backup-key-file={key}");
        await First.StartAgain(Cancellation);
        Expect(0, "is ready", await Create("a", "--quota-backend-bytes=50MB", "--replicas=1"));
        var settings = Path.Combine(ofStore, $"{(await StatusOf("a")).Id:x16}", "settings");
        await Eventually.Holds(
            "the backup has a base and the settings",
            async () => File.Exists(settings)
                && (await Tool.Granary(Cancellation, "backup", "verify", ofStore, "--key-file", key)).ExitCode == 0,
            Generous,
            Cancellation);
        Expect(0, "deleted", await Store("delete a --purge --yes"));
        Expect(0, "50 MB", await Create("b", "--from", ofStore, "--key-file", key));

        var planted = new StoreSettings { Trust = new() { Certificates = { ByteString.CopyFromUtf8("another CA") } } };
        await File.WriteAllBytesAsync(settings, planted.ToByteArray(), Cancellation);
        Expect(1, "pass them with --trusted-ca-file", await Create("c", "--from", ofStore, "--key-file", key));
        Expect(0, "ignores them", await Create("c", "--from", ofStore, "--key-file", key, "--require-encryption"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_offline_check_finds_a_damaged_store_and_continues_with_the_others()
    {
        await Cluster.Found(1, Cancellation);
        ulong[] ids = [(await Cluster.Create("a", Cancellation)).Id, (await Cluster.Create("b", Cancellation)).Id];
        await First.Stop(Cancellation);
        Expect(0, $"{ids.Min():x16} is consistent", await Tool.Granary(Cancellation, "check", First.DataDirectory));

        var file = Path.Combine(First.DataDirectory, "stores", $"{ids.Min():x16}", "store", "CURRENT");
        await File.WriteAllTextAsync(file, "x", Cancellation);
        Expect(1, $"{ids.Max():x16} is consistent", await Tool.Granary(Cancellation, "check", First.DataDirectory));
    }

    private async Task<Tool> DeleteAtTerminal(string typed)
    {
        var command = $"exec '{GranaryProgram.UnderTest}' store delete a {Endpoints}";
        var terminal = Tool.Start(Needs.Use(Need.Terminal), ["--quiet", "--return", "--command", command, "/dev/null"], ("TERM", "xterm"));
        var letter = new char[1];
        for (var shown = ""; !shown.EndsWith("to continue: ", StringComparison.Ordinal); shown += letter[0])
        {
            Assert.True(await terminal.StandardOutput.ReadAsync(letter, Cancellation) == 1, shown);
        }

        // The end of the input would also end the prompt.
        await terminal.StandardInput.WriteAsync(typed.AsMemory(), Cancellation);
        await terminal.WaitForExitAsync(Cancellation).WaitAsync(Generous, Cancellation);
        return await Tool.End(terminal, Cancellation);
    }
}
