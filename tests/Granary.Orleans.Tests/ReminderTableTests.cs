using Granary.Orleans.Reminders;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Tests;

/// <summary>
/// Orleans' contract for a reminder table: each silo finds the reminders of its hash range, and a stale ETag cannot remove one.
/// </summary>
public sealed class ReminderTableTests(BothServers servers)
{
    private readonly string _service = Guid.NewGuid().ToString("N");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_reminder_is_read_as_it_was_written_until_it_is_removed(Product product)
    {
        await using var client = new GranaryClient(servers.Of(product).Address);
        var table = Table(client);
        var grain = GrainId.Create("test", "grain/with/slashes and ümlaut");
        var start = new DateTime(2026, 11, 30, 12, 0, 0, 123, DateTimeKind.Utc).AddTicks(4567);
        Assert.Null(await table.ReadRow(grain, "wake/up", Cancellation));

        var first = await table.UpsertRow(
            new ReminderEntry { GrainId = grain, ReminderName = "wake/up", StartAt = start, Period = TimeSpan.FromDays(40) }, Cancellation);
        var read = (await table.ReadRow(grain, "wake/up", Cancellation))!;
        Assert.Equal((grain, "wake/up", start, TimeSpan.FromDays(40), first), (read.GrainId, read.ReminderName, read.StartAt, read.Period, read.ETag));
        Assert.Equal(DateTimeKind.Utc, read.StartAt.Kind);

        read.Period = TimeSpan.FromMinutes(1);
        var second = await table.UpsertRow(read, Cancellation);
        Assert.NotEqual(first, second);
        Assert.False(await table.RemoveRow(grain, "wake/up", first!, Cancellation));
        Assert.Equal(TimeSpan.FromMinutes(1), (await table.ReadRow(grain, "wake/up", Cancellation))!.Period);
        Assert.True(await table.RemoveRow(grain, "wake/up", second!, Cancellation));
        Assert.False(await table.RemoveRow(grain, "wake/up", second!, Cancellation));
        Assert.Null(await table.ReadRow(grain, "wake/up", Cancellation));
        Assert.False(await table.RemoveRow(grain, "wake/up", "0", Cancellation));
        Assert.False(await table.RemoveRow(grain, "wake/up", Guid.NewGuid().ToString(), Cancellation));
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_grain_has_its_own_reminders_and_a_service_too(Product product)
    {
        await using var client = new GranaryClient(servers.Of(product).Address);
        var table = Table(client);
        foreach (var (grain, name) in new[] { ("a", "1"), ("a", "2"), ("a/", "3"), ("ab", "4") })
        {
            await table.UpsertRow(Reminder(GrainId.Create("test", grain), name), Cancellation);
        }

        Assert.Equal(
            ["1", "2"],
            (await table.ReadRows(GrainId.Create("test", "a"), Cancellation)).Reminders.Select(static one => one.ReminderName).Order());
        Assert.Equal(
            ["3"], (await table.ReadRows(GrainId.Create("test", "a/"), Cancellation)).Reminders.Select(static one => one.ReminderName));
        var other = new GranaryReminderTable(client, Options.Create(new ClusterOptions { ServiceId = _service + "0" }), StoreFaultLog.None);
        Assert.Empty((await other.ReadRows(0, 0, Cancellation)).Reminders);
        await other.TestOnlyClearTable(Cancellation);
        Assert.Equal(4, (await table.ReadRows(0, 0, Cancellation)).Reminders.Count);
        await table.TestOnlyClearTable(Cancellation);
        Assert.Empty((await table.ReadRows(0, 0, Cancellation)).Reminders);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_range_of_the_ring_includes_its_end_and_excludes_its_start(Product product)
    {
        await using var client = new GranaryClient(servers.Of(product).Address);
        var table = Table(client);
        var grains = Enumerable.Range(0, 100).Select(static number => GrainId.Create("test", $"grain-{number}")).ToList();
        await Task.WhenAll(grains.Select(grain => table.UpsertRow(Reminder(grain, "only"), Cancellation)));
        var hashes = grains.Select(static grain => grain.GetUniformHashCode()).Order().ToList();

        // Range bounds exactly at a reminder's hash, next to it, and at the ends of the ring.
        uint[] bounds = [0, uint.MaxValue, hashes[0], hashes[0] - 1, hashes[40], hashes[40] + 1, hashes[60], hashes[60] - 1, hashes[99], hashes[99] + 1];
        foreach (var begin in bounds)
        {
            foreach (var end in bounds)
            {
                var expected = hashes.Where(hash => begin < end ? hash > begin && hash <= end : hash > begin || hash <= end);
                var read = (await table.ReadRows(begin, end, Cancellation)).Reminders.Select(static one => one.GrainId.GetUniformHashCode())
                    .Order();
                Assert.True(expected.SequenceEqual(read), $"({begin:x8}, {end:x8}]: {read.Count()} in place of {expected.Count()}");
            }
        }
    }

    [Fact]
    public async Task Many_reminders_are_read_during_compactions()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, "--engine=memory");
        await using var client = new GranaryClient(new GranaryClientOptions { Endpoints = { server.Address }, CallTimeout = Generous });
        var table = Table(client);
        foreach (var numbers in Enumerable.Range(0, 2500).Chunk(100))
        {
            await Task.WhenAll(
                numbers.Select(number => table.UpsertRow(Reminder(GrainId.Create("test", $"{number}"), "only"), Cancellation)));
        }

        var compacting = Task.Run(
            async () =>
            {
                for (var i = 0; i < 300; i++)
                {
                    await client.CompactAsync(
                        (await client.PutAsync("other", "changed", cancellationToken: Cancellation)).Revision,
                        cancellationToken: Cancellation);
                }
            },
            Cancellation);
        do
        {
            Assert.Equal(2500, (await table.ReadRows(0, 0, Cancellation)).Reminders.Count);
        }
        while (!compacting.IsCompleted);
        await compacting;
    }

    private static ReminderEntry Reminder(GrainId grain, string name) =>
        new() { GrainId = grain, ReminderName = name, StartAt = DateTime.UtcNow, Period = TimeSpan.FromMinutes(1) };

    private GranaryReminderTable Table(GranaryClient client) =>
        new(client, Options.Create(new ClusterOptions { ServiceId = _service }), StoreFaultLog.None);
}
