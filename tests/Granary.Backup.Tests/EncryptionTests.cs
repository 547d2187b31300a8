using System.Text.Json;
using Granary.Backup.Format;

namespace Granary.Backup.Tests;

/// <summary>Backups whose objects have different keys, or none.</summary>
public sealed class EncryptionTests : BackupTest
{
    // Encrypted up to revision 3. Its last two change files are not.
    private static readonly string Mixed = Path.Combine(Repository.Root, "tests/Granary.Backup.Tests/Format1");
    private static readonly string MixedKey = Path.Combine(Mixed, "test-key.txt");

    [Fact]
    public async Task With_a_key_unencrypted_objects_are_refused_unless_they_are_accepted_explicitly()
    {
        const string Plain = "changes/00000000000000000012_7_r3-7";
        const string Accept = "--require-encryption=false";
        MustFail(await OnMixed("verify"), Plain, "is not encrypted", Accept);
        MustFail(await OnMixed("changes"), "is not encrypted", Accept);
        MustFail(await OnMixed("restore", "--data-dir", PathOf("refused")), "is not encrypted", Accept, "--to-revision 3");
        Assert.False(Directory.Exists(PathOf("refused")));

        foreach (var run in (Tool[])[await OnMixed("verify", Accept), await OnMixed("restore", Accept, "--data-dir", PathOf("warned"))])
        {
            MustSucceed(run);
            Assert.Matches($"(?s)warning: .*NOT ENCRYPTED.*{Plain}", run.Error);
        }
    }

    [Fact]
    public async Task A_server_with_a_key_does_not_start_from_unencrypted_objects()
    {
        await using var server = Server.NotStarted(
            Product.Granary, [.. BackupFlags, $"--restore-url={Mixed}", "--restore-to=7", $"--backup-key-file={MixedKey}"]);

        var (exitCode, said) = await server.StartExpectingRefusal(Cancellation);

        Assert.Equal(1, exitCode);
        Assert.Matches("is not encrypted.*granary backup restore` with --require-encryption=false", said);
    }

    [Fact]
    public async Task The_list_shows_which_key_protects_what() => Assert.Contains(
        $"""
          Encrypted with the key {BackupKey.Read(MixedKey).Id:x16} ({MixedKey}): revisions 1 to 3, base snapshots: 1, change files: 2.
          Not encrypted: revisions 3 to 7, base snapshots: 0, change files: 2.
        """,
        (await OnMixed("list")).Output,
        StringComparison.Ordinal);

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_base_is_refused_by_its_header_although_its_name_says_that_it_is_encrypted()
    {
        var snapshot = Path.Combine(Folder, Path.GetRelativePath(Mixed, FileOf("*.encrypted")));
        Directory.CreateDirectory(Path.GetDirectoryName(snapshot)!);
        File.Copy(FileOf("*_r3-7_*"), snapshot);
        MustFail(await Backup("verify", "--key-file", MixedKey, "--require-encryption"), ".db.encrypted is not encrypted");

        static string FileOf(string pattern) => Directory.GetFiles(Mixed, pattern, SearchOption.AllDirectories).Single();
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Each_new_key_gets_one_base_and_then_restores_the_newest_point_alone()
    {
        await using var server = await StartServer();
        await BackedUp(server);
        MustFail(await Backup("verify", "--key-file", MixedKey, "--require-encryption"), ".db is not encrypted");
        foreach (var (key, bases) in ((string, int)[])[("a", 2), ("b", 3), ("b", 3)])
        {
            await server.Stop(Cancellation);
            await File.WriteAllTextAsync(PathOf(key), new string(key[0], 64), Cancellation);
            server.Flags.Add($"--backup-key-file={PathOf(key)}");
            await server.StartAgain(Cancellation);
            await Eventually.Holds("the key has a base", () => Task.FromResult(Bases() >= bases), Deadline, Cancellation);
            await Put(server, key, "1");
            var revision = await BackedUp(server);
            MustSucceed(await Backup("restore", "--key-file", PathOf(key), "--require-encryption", "--output", PathOf($"{revision}.db")));
            Assert.Equal(bases, Bases());
        }

        string[] keys = ["--key-file", PathOf("a"), "--key-file", PathOf("b")];
        var exact = Assert.Single(await Verified([.. keys, "--require-encryption=false"])).GetProperty("encryption");
        Assert.Equal([null, PathOf("a"), PathOf("b")], exact.EnumerateArray().Select(static one => one.GetProperty("keyFile").GetString()));
        var listed = JsonElement.Parse((await Backup("list", ["--json", .. keys])).Output).GetProperty("histories")[0];
        Assert.Equal(exact.ToString(), listed.GetProperty("encryption").ToString());

        int Bases() => Objects().Count(static one => one.IsBase);
    }

    private static Task<Tool> OnMixed(string command, params string[] arguments) =>
        Tool.Granary(Cancellation, ["backup", command, Mixed, "--key-file", MixedKey, .. arguments]);
}
