using Google.Protobuf;
using Granary.Grains.KeyRanges;
using Granary.Grains.Maintenance;
using Granary.Grains.Placement;
using Granary.Mvcc.Policies;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Settings;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Server.Tests.Capacity;

/// <summary>When and to which revision a server compacts automatically, on a fake clock.</summary>
public sealed class AutoCompactionTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task By_time_the_history_of_the_last_period_stays()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        var clock = new CountedTime();
        using var compaction = Start(server, clock, new AutoCompactionOptions { RetentionPeriod = TimeSpan.FromHours(2) });
        await clock.FirstWait(compaction.StartAsync);

        // The revision is sampled every six minutes. Revision 2 + i is current from sample i on.
        for (var i = 0; i < 20; i++)
        {
            Assert.Equal(-1, server.Replica.State.CompactedRevision);
            await server.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("k") }, cancellationToken: Cancellation);
            await clock.Tick(TimeSpan.FromMinutes(6));
        }

        // Two hours ago the revision was 1. An hour later, the target is the revision of two hours before that.
        await Compacted(server, 1);
        for (var i = 0; i < 9; i++)
        {
            await clock.Tick(TimeSpan.FromMinutes(6));
            Assert.Equal(1, server.Replica.State.CompactedRevision);
        }

        await clock.Tick(TimeSpan.FromMinutes(6));
        await Compacted(server, 11);
        await compaction.StopAsync(Cancellation);
    }

    [Theory]
    [InlineData("")]
    [InlineData("damaged")]
    [InlineData("1000 99999999")]
    public async Task Restarts_keep_the_ages_of_revisions_and_downtime_does_not_count(string formerContent)
    {
        await using var server = await InProcessServer.Start(Cancellation);
        var file = Path.GetTempFileName();
        await File.WriteAllTextAsync(file, formerContent, Cancellation);
        var clock = new CountedTime();

        // Each run is shorter than the pause between two samples.
        for (var minutes = 0; minutes <= 60; minutes += 5)
        {
            Assert.Equal(-1, server.Replica.State.CompactedRevision);
            await server.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("k") }, cancellationToken: Cancellation);
            using var compaction = Start(server, clock, new AutoCompactionOptions { RetentionPeriod = TimeSpan.FromHours(1) }, file);
            await clock.FirstWait(compaction.StartAsync);
            clock.Advance(TimeSpan.FromMinutes(5));
            await compaction.StopAsync(Cancellation);
            clock.Advance(TimeSpan.FromDays(1));
        }

        await Compacted(server, 2);
        File.Delete(file);
    }

    [Fact]
    public async Task By_number_the_last_revisions_stay()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        var clock = new CountedTime();
        using var compaction = Start(server, clock, new AutoCompactionOptions { RetentionRevisions = 10 });
        await clock.FirstWait(compaction.StartAsync);
        await clock.Tick(TimeSpan.FromMinutes(5));
        Assert.Equal(-1, server.Replica.State.CompactedRevision);
        for (var i = 0; i < 30; i++)
        {
            await server.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("k") }, cancellationToken: Cancellation);
        }

        clock.Advance(TimeSpan.FromMinutes(4));
        Assert.Equal(-1, server.Replica.State.CompactedRevision);
        await clock.Tick(TimeSpan.FromMinutes(1));
        await Compacted(server, 21);
        await compaction.StopAsync(Cancellation);
    }

    [Theory]
    [InlineData("granary", AutoCompactionMode.Adaptive)]
    [InlineData("second", AutoCompactionMode.Periodic)]
    public async Task Compaction_waits_for_a_subscriber_and_says_so_until_the_quota_needs_the_space(string service, object mode)
    {
        const int QuotaBytes = 8 << 20;
        await using var server = await InProcessServer.Start(
            Cancellation, options => options with { QuotaBackendBytes = QuotaBytes, AutoCompactionMode = (AutoCompactionMode)mode });
        var checkpoints = $"orleans/{service}/streams/checkpoints/job/";
        for (var i = 0; i < 10; i++)
        {
            await Put("k", ByteString.Empty);
        }

        await Put(checkpoints + "0", ByteString.CopyFromUtf8("""{"revision":9,"next":9,"lagging":[{"id":"YQ==","next":5}]}"""));
        await Put(checkpoints + "1", ByteString.CopyFromUtf8("damaged"));
        await Put(checkpoints + "granary-changes-under%3Ajobs/0", ByteString.CopyFromUtf8("""{"revision":2,"next":2,"lagging":[]}"""));
        var (clock, log) = (new CountedTime(), new RecordedLog());
        using var loggers = new LoggerFactory([log]);
        var budget = server.Services.GetRequiredService<IHistoryBudget>();
        using var compaction = ActivatorUtilities.CreateInstance<AutoCompaction>(
            server.Services, new AutoCompactionOptions { RetentionRevisions = 1 }, clock, loggers.CreateLogger<AutoCompaction>());
        await clock.FirstWait(compaction.StartAsync);

        await clock.Tick(TimeSpan.FromMinutes(5));
        await Compacted(server, 4);
        Assert.Equal(0, log.CountOf("delete the keys under"));
        await clock.Tick(TimeSpan.FromMinutes(5));
        Assert.Equal(checkpoints + "0", compaction.StalledCheckpoint);
        Assert.Equal(1, log.CountOf($"delete the keys under {checkpoints}"));

        var incompressible = new byte[512 << 10];
        for (var i = 0; i < 9; i++)
        {
            new Random(i).NextBytes(incompressible);
            await Put("k", ByteString.CopyFrom(incompressible));
        }

        // The adaptive mode makes space by itself, later.
        var isAdaptive = mode is AutoCompactionMode.Adaptive;
        await Eventually.Holds("the size is known", () => Task.FromResult(budget.AllowsMoreHistory == isAdaptive), Generous, Cancellation);
        await clock.Tick(TimeSpan.FromMinutes(5));
        await Compacted(server, isAdaptive ? 4 : server.Replica.State.Revision - 1);

        await server.Kv.DeleteRangeAsync(new() { Key = ByteString.CopyFromUtf8(checkpoints + "0") }, cancellationToken: Cancellation);
        await clock.Tick(TimeSpan.FromMinutes(5));
        await Compacted(server, server.Replica.State.Revision - 1);
        Assert.Null(compaction.StalledCheckpoint);
        await compaction.StopAsync(Cancellation);

        async Task Put(string key, ByteString value) =>
            await server.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = value }, cancellationToken: Cancellation);
    }

    private static AutoCompaction Start(InProcessServer server, TimeProvider clock, AutoCompactionOptions options, string? file = null) =>
        new(server.Replica, server.Services.GetRequiredService<ILeadership>(), server.Services.GetRequiredService<StoreGrainFactory>(),
            options, clock, new KeyRangeOptions { RevisionSampleFile = file }, NullLogger<AutoCompaction>.Instance);

    private static Task Compacted(InProcessServer server, long revision) => Eventually.Holds(
        $"it is compacted to {revision}",
        () => Task.FromResult(server.Replica.State.CompactedRevision == revision),
        Generous,
        Cancellation);
}
