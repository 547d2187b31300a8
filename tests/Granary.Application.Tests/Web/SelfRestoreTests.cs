namespace Granary.Application.Tests.Web;

/// <summary>A single instance with <c>Granary:RestoreTo</c>.</summary>
public sealed class SelfRestoreTests : BackedUpTest
{
    private const string Latest = "Granary:RestoreTo=latest";

    [Fact]
    public async Task An_empty_disk_is_restored_once_and_never_over_data()
    {
        var original = await Start(["Granary:DataDir=lost", .. WithBackup]);
        await Cart(original, "a").Add();
        await AwaitBackup(original);
        await Stop(original);

        var restored = await Start(["Granary:DataDir=new", Latest, .. WithBackup]);
        Assert.Equal(2, await Cart(restored, "a").Add());
        await Stop(restored);

        var restarted = await Start(["Granary:DataDir=new", Latest, .. WithBackup]);
        Assert.Equal(2, await Cart(restarted, "a").Count());
        Assert.Equal(1, Log.CountOf("Restored revision"));
        Assert.Equal(1, Log.CountOf("Nothing is restored, because there is data. Granary:RestoreTo applies"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_rehearsal_restores_a_revision_and_leaves_the_backup_and_the_original_alone()
    {
        var original = await Start(WithBackup);
        await Cart(original, "a").Add();
        var revision = await RevisionOf(original);
        await Cart(original, "a").Add();
        await AwaitBackup(original);

        var copy = await Start(
            "Granary:DataDir=copy", $"Granary:RestoreTo={revision}", "Granary:RestoreUrl=backup",
            $"Granary:ListenClientUrls=http://127.0.0.1:{LoopbackPorts.Take()}");

        Assert.Equal(1, await Cart(copy, "a").Count());
        Assert.Equal(3, await Cart(original, "a").Add());
        Assert.Single(Directory.GetDirectories(BackupDirectory));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Of_several_histories_only_the_named_one_is_restored()
    {
        var original = await Start(["Granary:DataDir=lost", .. WithBackup]);
        await Cart(original, "a").Add();
        await AwaitBackup(original);
        await Stop(original);
        var history = Path.GetFileName(Directory.GetDirectories(BackupDirectory).Single());
        Directory.Delete(Path.Combine(ContentRoot, "lost"), recursive: true);
        var code = (await Refusal(["Granary:DataDir=mistake", .. WithBackup])).Split("ConfirmEmptyStart to ")[1].Split('.')[0];
        var startedEmpty = await Start(["Granary:DataDir=mistake", $"Granary:ConfirmEmptyStart={code}", .. WithBackup]);
        await Eventually.Holds("there are two bases", () => Task.FromResult(Bases() == 2), Generous, Cancellation);
        await Stop(startedEmpty);

        Assert.Matches($"(?s)several histories: set Granary:RestoreHistory.*{history}", await Refusal([Latest, .. WithBackup]));

        string[] older = [Latest, $"Granary:RestoreHistory={history}"];
        Assert.Contains("has a newer backup history", await Refusal([.. older, .. WithBackup]), StringComparison.Ordinal);
        Assert.Equal(1, await Cart(await Start([.. older, "Granary:RestoreUrl=backup", "Granary:BackupUrl=new"]), "a").Count());

        int Bases() => Directory.GetFiles(BackupDirectory, "*.db", SearchOption.AllDirectories).Length;
    }

    [Theory]
    [InlineData("holds no backup", Latest, "Granary:BackupUrl=backup")]
    [InlineData("set Granary:BackupUrl or Granary:RestoreUrl", Latest)]
    [InlineData("need Granary:RestoreTo", "Granary:RestoreUrl=backup")]
    [InlineData("nor a time with a zone", "Granary:RestoreTo=15m", "Granary:BackupUrl=backup")]
    public async Task A_restore_that_is_impossible_stops_the_start(string error, params string[] settings)
    {
        Directory.CreateDirectory(BackupDirectory);

        Assert.Contains(error, await Refusal(settings), StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_restore_that_is_killed_serves_nothing_and_starts_again()
    {
        var original = await Start(WithBackup);
        await Cart(original, "a").Add();
        await AwaitBackup(original);
        await Stop(original);

        // A pipe in place of a change file holds the restore after it has loaded the base.
        var change = Directory.GetFiles(BackupDirectory, "*.changes", SearchOption.AllDirectories).Max()!;
        var saved = Path.Combine(ContentRoot, "saved");
        File.Move(change, saved);
        Assert.Equal(0, (await Tool.End(Tool.Start("mkfifo", [change]), Cancellation)).ExitCode);

        var data = Path.Combine(ContentRoot, "new");
        string[] flags = [$"--data-dir={data}", $"--restore-url={BackupDirectory}", "--restore-to=latest"];
        string[] urls = [$"--listen-client-urls={StoreUrl}", $"--advertise-client-urls={StoreUrl}"];
        await using (var server = new Daemon(Tool.StartGranary([.. flags, .. urls])))
        {
            await Eventually.Holds("the base is loaded", () => Task.FromResult(server.Lines.Any(IsLoading)), Extended, Cancellation);
            await server.Kill(Cancellation);
        }

        File.Move(saved, change, overwrite: true);
        Assert.Contains("was interrupted: set Granary:RestoreTo again", await Refusal("Granary:DataDir=new"), StringComparison.Ordinal);
        Assert.Equal(1, await Cart(await Start(["Granary:DataDir=new", Latest, .. WithBackup]), "a").Count());
        Assert.False(Directory.Exists(Path.Combine(data, "unfinished-restore")));

        static bool IsLoading(string line) => line.Contains("Restoring: loading the base", StringComparison.Ordinal);
    }

    private async Task<string> Refusal(params string[] settings) =>
        (await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start(settings))).Message;
}
