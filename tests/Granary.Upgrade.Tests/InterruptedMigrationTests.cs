using Granary.Replication.Migrations;

namespace Granary.Upgrade.Tests;

/// <summary>However a migration ends, the old store stays intact until it is replaced, and the next start produces the same new store.</summary>
public sealed class InterruptedMigrationTests(ObservedMigration observed) : IClassFixture<ObservedMigration>
{
    private const string Copying = "Migration: copying the store.";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_crash_at_any_step_is_recovered()
    {
        Assert.Equal(["store", "store new", "new old", "store old"], observed.Images.Select(static image => image.Layout).Distinct());
        foreach (var original in observed.Images)
        {
            await using var image = original.CrashImage();
            if (image.Layout == "store new")
            {
                Assert.Equal(observed.OldDigest, image.StoreDigest());
            }

            AssertNextStartFinishes(image);
        }
    }

    [Fact]
    public void Both_directories_are_synced_after_each_rename() => Assert.Equal(
        [
            "store new: sync migration", "store new: sync data", "store new: sync log", "store new: sync new",
            "new old: sync migration", "new old: sync data", "store old: sync migration", "store old: sync data", "store: sync data",
        ],
        observed.Steps.Where(static step => step.Contains(": sync ", StringComparison.Ordinal)).Distinct());

    [Fact]
    public async Task A_crash_while_the_old_store_is_being_deleted_is_recovered()
    {
        await using var image = ImageAt("store old");
        File.Delete(Path.Combine(image.Migration.Work, "old", "CURRENT"));
        AssertNextStartFinishes(image);
    }

    [Fact]
    public async Task A_store_that_another_program_created_between_the_renames_is_refused()
    {
        await using var image = ImageAt("new old");
        Directory.CreateDirectory(image.Migration.Store);
        var before = DataCopy.Fingerprint(image.Migration.Work);

        var refusal = Assert.Throws<MigrationException>(() => new MigrationObserver(static _ => { }).Run(image, Cancellation));

        Assert.Contains(Path.Combine(image.Migration.Work, "old"), refusal.Message, StringComparison.Ordinal);
        Assert.Equal(before, DataCopy.Fingerprint(image.Migration.Work));
    }

    [Theory]
    [InlineData("copying the store, ")]
    [InlineData("verifying the copy, ")]
    [InlineData("applying the log tail, ")]
    [InlineData("replacing the old store")]
    public async Task Cancellation_in_any_phase_leaves_only_the_old_store(string report)
    {
        await using var data = DataCopy.Of(DataCopy.Format1Killed);
        var before = DataCopy.Fingerprint(data.Migration.Store);
        using var cancellation = new CancellationTokenSource();
        var observer = new MigrationObserver(step =>
        {
            if (step.Contains(report, StringComparison.Ordinal))
            {
                cancellation.Cancel();
            }
        });

        Assert.Throws<OperationCanceledException>(() => observer.Run(data, cancellation.Token));

        Assert.Equal("store", data.Layout);
        Assert.Equal(before, DataCopy.Fingerprint(data.Migration.Store));
    }

    // The signal arrives at or after the reported phase. Wherever it arrives, the next start must finish.
    [Theory]
    [InlineData(Copying, false)]
    [InlineData("Migration: replacing the old store.", false)]
    [InlineData(Copying, true)]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_server_that_is_killed_or_terminated_while_migrating_finishes_at_the_next_start(string report, bool isTerminated)
    {
        await using var data = DataCopy.Of(DataCopy.Format1Killed);
        await using var server = new Daemon(Tool.StartGranary(
            "serve", "--data-dir", data.Root, "--listen-client-urls", data.Server.Address, "--advertise-client-urls", data.Server.Address))
        {
            StopSignal = GranaryProgram.StopSignal,
        };
        await Eventually.Holds(
            $"the server logs \"{report}\"",
            () => Task.FromResult(server.HasExited || server.Lines.Any(line => line.Contains(report, StringComparison.Ordinal))),
            TimeSpan.FromMinutes(3),
            Cancellation);
        Assert.False(server.HasExited, string.Join('\n', server.Lines));
        if (isTerminated)
        {
            Assert.Equal(0, await server.Stop(Cancellation));
            Assert.Equal("store", data.Layout);
        }

        await server.Kill(Cancellation);

        await using var host = await data.StartHost(Cancellation);
        var content = await new Content(host.Calls, Cancellation).ReadData();
        Assert.Equal(DataCopy.Format1Killed.ExpectedContent().Take(content.Count), content);
    }

    [Fact]
    [Needs(Need.Mounts)]
    public async Task A_disk_that_is_too_small_or_fills_up_is_reported_with_the_remedy()
    {
        await using var data = new DataCopy();
        using var disk = SmallDisk.Over(data.Server.Home, mebibytes: 180);
        DataCopy.Format1Killed.ExtractTo(data.Server.Home);
        var before = DataCopy.Fingerprint(data.Migration.Store);

        disk.Fill(leaving: 120 << 20);
        var refusal = Assert.Throws<MigrationException>(() => new MigrationObserver(Assert.Fail).Run(data, Cancellation));
        Assert.Matches(@"needs 1\d\d MiB of free disk space, but 120 MiB are free\. Nothing was changed\. Free more space", refusal.Message);

        disk.Free();
        var filling = new MigrationObserver(step =>
        {
            if (step == Copying)
            {
                disk.Fill(leaving: 0);
            }
        });
        Assert.Contains(
            "the disk filled up",
            Assert.Throws<MigrationException>(() => filling.Run(data, Cancellation)).Message,
            StringComparison.Ordinal);
        Assert.Equal("store", data.Layout);
        Assert.Equal(before, DataCopy.Fingerprint(data.Migration.Store));

        disk.Free();
        AssertNextStartFinishes(data);
    }

    private void AssertNextStartFinishes(DataCopy data)
    {
        if (DataMigration.IsRequired(data.Migration))
        {
            new MigrationObserver(static _ => { }).Run(data, Cancellation);
        }

        Assert.False(Directory.Exists(data.Migration.Work));
        Assert.Equal(observed.NewDigest, data.StoreDigest());
    }

    private DataCopy ImageAt(string layout) => observed.Images.First(image => image.Layout == layout).CrashImage();
}
