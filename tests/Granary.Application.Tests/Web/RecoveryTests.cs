using System.Collections.Concurrent;
using Granary.Orleans;
using Granary.Snapshots;
using Granary.Streams;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;

namespace Granary.Application.Tests.Web;

/// <summary>What an application sees after a restore or a forced recovery.</summary>
public sealed class RecoveryTests : BackedUpTest
{
    private static readonly string[] FromBackup = ["Granary:RestoreTo=latest", "Granary:RestoreUrl=backup"];

    private readonly ConcurrentQueue<RevisionCompactedException> _gaps = new();

    [Fact]
    public void The_revision_follows_the_clock_unless_the_store_is_ahead_of_it()
    {
        var now = new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);
        var first = new RevisionRaise(now).After(7);

        var later = new RevisionRaise(now.AddSeconds(1)).After(7);
        var withSlowClock = new RevisionRaise(now.AddYears(-1)) { Known = first + 7 }.After(7);

        Assert.InRange(later, first + 1_000_000, 1L << 53);
        Assert.True(withSlowClock > first + 1_000_000_000);
    }

    [Theory]
    [InlineData("backup")]
    [InlineData("snapshot")]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_restore_by_a_command_raises_the_revision_and_reports_the_reset(string command)
    {
        var source = await BackUpFor(command);

        await Run(command, "restore", source, $"--data-dir={ContentRoot}/restored");

        var restored = await StartRecording(["Granary:DataDir=restored"]);
        Assert.True(await RevisionOf(restored) > 1_000_000_000);
        await Eventually.Holds("the reset is reported", () => Task.FromResult(!_gaps.IsEmpty), Generous, Cancellation);
        Assert.All(_gaps, static gap => Assert.True(gap.IsAfterReset));
        await Ship(restored, "1");
    }

    [Theory]
    [InlineData("backup")]
    [InlineData("snapshot")]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Members_that_are_restored_one_by_one_continue_at_one_raised_revision(string command)
    {
        var source = await BackUpFor(command);
        var members = NewMembers(2);
        foreach (var member in members)
        {
            await Run(
                command, "restore", source, $"--data-dir={ContentRoot}/.granary/{Setting("Name")}", $"--name={Setting("Name")}",
                $"--initial-advertise-peer-urls={Setting("ListenPeerUrls")}", $"--initial-cluster={Setting("InitialCluster")}");

            string Setting(string key) =>
                member.Single(one => one.StartsWith($"Granary:{key}=", StringComparison.Ordinal)).Split('=', 2)[1];
        }

        var restored = await Task.WhenAll(members.Select(member => Start(member)));

        Assert.True(await RevisionOf(restored[0]) > 1_000_000_000);
        await Ship(restored[1], "1");
    }

    [Fact]
    public async Task Two_restores_of_one_point_share_no_revision_and_report_the_reset_once()
    {
        await BackUpAndStop();

        var first = await StartRecording(["Granary:DataDir=first", "Granary:Rehearsal=false", .. FromBackup]);
        await Ship(first, "1");
        await Eventually.Holds("the reset is reported", () => Task.FromResult(!_gaps.IsEmpty), Generous, Cancellation);
        var used = await RevisionOf(first);
        await Stop(first);
        Assert.All(_gaps, static gap => Assert.True(gap.IsAfterReset));

        var second = await Start(["Granary:DataDir=second", .. FromBackup]);
        var reset = await StoreOf(second).GetAsync("orleans/granary/streams/subscriptions/reset", Cancellation);
        Assert.True(reset!.ModRevision > used);
        await Stop(second);

        var restarted = await Start(["Granary:DataDir=second", .. FromBackup]);
        Assert.Equal(reset.ModRevision, (await StoreOf(restarted).GetAsync(reset.Key, Cancellation))!.ModRevision);
    }

    [Fact]
    public async Task A_disk_that_is_older_than_its_backup_is_refused_until_the_backup_is_elsewhere()
    {
        string[] current = ["Granary:DataDir=current", .. WithBackup];
        await Stop(await Start(current));
        Microsoft.VisualBasic.FileIO.FileSystem.CopyDirectory(Path.Combine(ContentRoot, "current"), Path.Combine(ContentRoot, "old"));
        var original = await Start(current);
        await Ship(original, "1");
        await AwaitBackup(original);
        await Stop(original);

        var refusal = await Assert.ThrowsAnyAsync<Exception>(() => Start(["Granary:DataDir=old", .. WithBackup]));

        Assert.Contains("is an older copy", refusal.Message, StringComparison.Ordinal);
        Assert.Contains("set Granary:RestoreTo to latest", refusal.Message, StringComparison.Ordinal);
        await Start("Granary:DataDir=old", $"Granary:BackupUrl={BackupDirectory}-of-old");
    }

    [Theory]
    [InlineData("old")]
    [InlineData("current")]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_disk_that_has_served_while_its_backup_was_unreadable_is_compared_later(string disk)
    {
        await Stop(await Start(["Granary:DataDir=current", .. WithBackup]));
        Microsoft.VisualBasic.FileIO.FileSystem.CopyDirectory(Path.Combine(ContentRoot, "current"), Path.Combine(ContentRoot, "old"));
        var original = await Start(["Granary:DataDir=current", .. WithBackup]);
        await Ship(original, "1");
        var uploaded = await AwaitBackup(original);
        await Stop(original);
        var manifests = Directory.GetDirectories(BackupDirectory, "manifests", SearchOption.AllDirectories).Single();
        using var locked = File.Open(Directory.GetFiles(manifests)[0], FileMode.Open, FileAccess.Read, FileShare.None);
        string[] settings = [$"Granary:DataDir={disk}", .. WithBackup];
        var unverified = Path.Combine(ContentRoot, disk, "store", "unverified");

        var app = await Start(settings);
        while ((await StoreOf(app).PutAsync("filler", "", cancellationToken: Cancellation)).Revision < uploaded + 100)
        {
        }

        Assert.True(File.Exists(unverified));
        locked.Close();

        var stopping = app.Lifetime.ApplicationStopping;
        await Eventually.Holds(
            "it is compared", () => Task.FromResult(stopping.IsCancellationRequested || !File.Exists(unverified)), Generous, Cancellation);
        Assert.Equal(disk == "old", stopping.IsCancellationRequested);
        Assert.Equal(disk == "old", Log.CountOf("is an older copy") > 0);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_forced_recovery_raises_the_revision_once()
    {
        var member = NewMembers(1)[0];
        var original = await Start(member);
        await Ship(original, "1");
        await Stop(original);

        var forced = await StartRecording([.. member, "Granary:ForceNewCluster=true"]);
        await Eventually.Holds("the reset is reported", () => Task.FromResult(!_gaps.IsEmpty), Generous, Cancellation);
        var raised = await RevisionOf(forced);
        await Stop(forced);
        var restarted = await Start([.. member, "Granary:ForceNewCluster=true"]);

        Assert.True(raised > 1_000_000_000);
        Assert.All(_gaps, static gap => Assert.True(gap.IsAfterReset));
        Assert.InRange(await RevisionOf(restarted), raised, raised + 1000);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Settings_that_stay_set_do_not_restore_the_old_backup_beside_the_new_one()
    {
        await BackUpAndStop();
        var newer = Path.Combine(ContentRoot, "newer");
        string[] settings = [.. FromBackup, $"Granary:BackupUrl={newer}"];
        var restored = await Start(["Granary:DataDir=first", .. settings]);
        await Eventually.Holds("it has a backup", HasBase, Generous, Cancellation);
        await Stop(restored);

        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start(["Granary:DataDir=second", .. settings]));

        Assert.Contains("remove Granary:RestoreUrl", refusal.Message, StringComparison.Ordinal);

        async Task<bool> HasBase() => (await Tool.Granary(Cancellation, "backup", "verify", newer)).ExitCode == 0;
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_rehearsal_has_no_effects_until_it_is_asked()
    {
        var original = await Start(WithShortReminders, WithBackup);
        await Cart(original, "a").Remind();
        await AwaitKey(original, "ticks/a");
        await AwaitBackup(original);
        string[] copy = ["Granary:DataDir=copy", "Granary:ListenClientUrls=http://127.0.0.1:0", .. FromBackup];

        var rehearsal = await Start(WithShortReminders, copy);
        await StoreOf(rehearsal).DeleteAsync("ticks/a", cancellationToken: Cancellation);
        await StoreOf(rehearsal).PutAsync("orders/1", "", cancellationToken: Cancellation);
        var queues = rehearsal.Services.GetRequiredKeyedService<IStreamProvider>(GranaryQueueStreams.ProviderName);
        await queues.GetStream<int>("parcels", "p").OnNextAsync(0);
        var ticks = await Ticks();
        await Eventually.Holds("the original has ticked on", async () => await Ticks() > ticks + 3, Extended, Cancellation);

        Assert.Null(await StoreOf(rehearsal).GetAsync("ticks/a", Cancellation));
        Assert.Null(await StoreOf(rehearsal).GetAsync("shipped/1", Cancellation));
        Assert.Equal(0, await Parcels(rehearsal));
        await Stop(rehearsal);

        var asked = await Start(WithShortReminders, [.. copy, "Granary:Rehearsal=false"]);
        await Task.WhenAll(AwaitKey(asked, "ticks/a"), AwaitKey(asked, "shipped/1"));
        await Eventually.Holds("the item has arrived", async () => await Parcels(asked) == 1, Generous, Cancellation);

        async Task<long> Ticks() => (await StoreOf(original).GetAsync("ticks/a", Cancellation))!.Version;

        static Task<int> Parcels(WebApplication app) => GrainsOf(app).GetGrain<TestShop.Web.IParcelGrain>("p").Count();
    }

    private static void WithShortReminders(ISiloBuilder silo) =>
        silo.UseGranary().Configure<ReminderOptions>(static options => options.MinimumReminderPeriod = TimeSpan.FromSeconds(1));

    private static async Task Run(params string[] arguments) => Assert.Equal(0, (await Tool.Granary(Cancellation, arguments)).ExitCode);

    private async Task<string> BackUpFor(string command)
    {
        await BackUpAndStop();
        if (command == "backup")
        {
            return BackupDirectory;
        }

        var snapshot = Path.Combine(ContentRoot, "snapshot.db");
        await Run("backup", "restore", BackupDirectory, "--output", snapshot);
        return snapshot;
    }

    private async Task BackUpAndStop()
    {
        var original = await Start(WithBackup);
        await Ship(original, "0");
        await AwaitBackup(original);
        await Stop(original);
    }

    private Task<WebApplication> StartRecording(string[] settings) => Start(
        silo => silo.UseGranary().AddGranaryDurableSubscriptions(options => options.OnImplicitGap = (_, gap) =>
        {
            _gaps.Enqueue(gap);
            return Task.CompletedTask;
        }),
        settings);
}
