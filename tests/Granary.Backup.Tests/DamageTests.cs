using System.Text.Json;
using Granary.Backup;
using Granary.Backup.Format;
using Granary.Backup.Restoring;
using Granary.Backup.Targets;
using Granary.Storage.Stores.Rocks;

namespace Granary.Backup.Tests;

/// <summary>A missing, truncated or corrupt object is named, with the newest point that can still be restored.</summary>
public sealed class DamageTests : BackupTest
{
    private static readonly string[] Faults = ["missing", "truncated", "flipped", "extended"];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_fault_of_every_object_is_found_and_never_restores_other_data(bool isEncrypted)
    {
        var seed = Seeds.Next();
        var random = new Random(seed);
        await File.WriteAllTextAsync(PathOf("key"), new string('k', 32), Cancellation);
        await using var server = await WriteBackup(isEncrypted ? [$"--backup-key-file={PathOf("key")}"] : []);
        using var reader = new BackupReader(BackupUrl.Parse(Url), isEncrypted ? [BackupKey.Read(PathOf("key"))] : []);
        var snapshot = Objects().Single(static one => one.IsBase);
        foreach (var (victim, fault) in Objects().Where(one => one.IsBase || one.Index > snapshot.Index).SelectMany(static one => Faults.Select(fault => (one, fault))))
        {
            var (path, what) = (Path.Combine(Folder, victim.Name), $"{victim.Name} {fault}, seed {seed}");
            var intact = await File.ReadAllBytesAsync(path, Cancellation);
            Damage(path, intact, fault, random);

            var history = Assert.Single(reader.List(Cancellation).Histories);
            var check = HistoryCheck.OfContent(history, reader, static _ => { }, Cancellation);
            var named = Assert.Single(check.Problems).Name.TrimEnd('*');
            Assert.True(victim.Name.StartsWith(named, StringComparison.Ordinal), $"{what}: {check.Problems[0]}");
            Assert.Equal(victim.IsBase ? [] : [victim.RevisionBefore], check.Windows.Select(static window => window.Last.Revision));

            var refusal = Assert.Throws<BackupException>(() => Restore(reader, new RestoreTarget())).Message;
            Assert.Contains(named, refusal, StringComparison.Ordinal);
            Assert.Contains(victim.IsBase ? "no usable base" : $"--to-revision {victim.RevisionBefore}", refusal, StringComparison.Ordinal);
            Assert.True(victim.IsBase || Restore(reader, new RestoreTarget(victim.RevisionBefore)).Counts.Revision == victim.RevisionBefore, what);
            await File.WriteAllBytesAsync(path, intact, Cancellation);
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_restore_uses_an_older_base_if_the_newest_is_damaged_and_does_without_a_manifest()
    {
        await using (var server = await StartServer("--backup-base-interval=200ms"))
        {
            await BackedUp(server);
            await Put(server, "a", "1");
            await Eventually.Holds(
                "a base has the key",
                () => Task.FromResult(Objects().Exists(static one => one is { IsBase: true, Revision: 2 })),
                Deadline,
                Cancellation);
            await server.Stop(Cancellation);
        }

        var (newest, manifest) = (Objects().FindLast(static one => one.IsBase)!, Directory.GetFiles(Path.Combine(Directory.GetDirectories(Folder)[0], "manifests")).Single());
        foreach (var path in (string[])[Path.Combine(Folder, newest.Name), manifest])
        {
            Damage(path, await File.ReadAllBytesAsync(path, Cancellation), "flipped", new Random(1));
        }

        MustFail(await Backup("verify"), newest.Name, Path.GetFileName(manifest), "The newest restorable point is revision 2");
        var report = JsonElement.Parse((await Backup("verify", "--json")).Output);
        Assert.Equal((false, 2), (report.GetProperty("ok").GetBoolean(), report.GetProperty("problems").GetArrayLength()));
        await using var restored = await Restored([]);
        MustEqual(["a=1"], await Contents(restored), "key-values");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_leader_repairs_a_backup_that_has_lost_an_object_and_verify_still_names_it()
    {
        await using var server = await WriteBackup([]);
        var lost = Objects().FindLast(static one => one.Revision == 3)!;
        File.Delete(Path.Combine(Folder, lost.Name));
        await server.StartAgain(Cancellation);
        await Logs(server, "Objects were lost at the location");
        await BackedUp(server);

        MustFail(await Backup("verify"), BackupObject.ChangesUpTo(lost.ClusterId, lost.Index), "The newest restorable point is revision 4");
        await using var restored = await Restored([]);
        await MustBeAlike(server, restored, compacted: 0);
    }

    private static void Damage(string path, byte[] intact, string fault, Random random)
    {
        var flipped = intact.ToArray();
        flipped[random.Next(flipped.Length)] ^= (byte)(1 << random.Next(8));
        File.Delete(path);
        if (fault != "missing")
        {
            File.WriteAllBytes(path, fault switch { "truncated" => intact[..random.Next(intact.Length)], "flipped" => flipped, _ => [.. intact, 0] });
        }
    }

    private RestoreResult Restore(BackupReader reader, RestoreTarget target) =>
        new BackupRestore(reader, reader.List(Cancellation).Histories[0], target)
        .Into(
            new RocksStoreOptions { Directory = PathOf($"{Guid.NewGuid():N}") },
            PathOf("base.db"),
            static (_, _) => static _ => { },
            Cancellation);

    // Returns the stopped server.
    private async Task<Server> WriteBackup(string[] flags)
    {
        var server = await StartServer(flags);
        for (var i = 0; i < 3; i++)
        {
            await BackedUp(server);
            await Put(server, "a", new string('v', i * 300_000));
        }

        await server.Stop(Cancellation);
        return server;
    }
}
