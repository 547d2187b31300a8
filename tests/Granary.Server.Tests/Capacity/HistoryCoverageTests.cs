using Granary.Client;
using Granary.Grains.Maintenance;
using Granary.Platform;
using Granary.TestSupport;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Server.Tests.Capacity;

/// <summary>How much time a store's history covers, and when that causes a warning, on a fake clock.</summary>
public sealed class HistoryCoverageTests : IAsyncLifetime
{
    private const string Subscription = "orleans/granary/streams/implicit/jobs";

    private readonly CountedTime _clock = new();
    private readonly RecordedLog _log = new();
    private InProcessServer _server = null!;
    private GranaryClient _client = null!;
    private HistoryCoverage _history = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private int Warnings => _log.CountOf("The store's history covers at most");

    public async ValueTask InitializeAsync()
    {
        _server = await InProcessServer.Start(Cancellation);
        _client = new GranaryClient(_server.Address);
        _history = new HistoryCoverage(_server.Replica, _clock, new Logger<HistoryCoverage>(new LoggerFactory([_log])));
    }

    public async ValueTask DisposeAsync()
    {
        await _history.StopAsync(CancellationToken.None);
        _history.Dispose();
        _log.Dispose();
        await _client.DisposeAsync();
        await _server.DisposeAsync();
    }

    [Theory]
    [InlineData(Subscription, 1)]
    [InlineData("orleans/shop/streams/subscriptions/0/job", 1)]
    [InlineData("orleans/shop/subscriptions/job/jobs", 1)]
    [InlineData("orleans/shop/storage/Default/job", 0)]
    public async Task A_short_history_causes_one_warning_if_the_store_has_subscriptions(string key, int warnings)
    {
        await Put("orleans/a-cluster/membership/version");
        await Put(key);
        await _clock.FirstWait(_history.StartAsync);

        for (var i = 0; i < 3; i++)
        {
            await _client.CompactAsync(await Put("hot"), cancellationToken: Cancellation);
            await _clock.Tick(TimeSpan.FromSeconds(5));
        }

        Assert.Equal(warnings, Warnings);
    }

    [Fact]
    public async Task The_history_covers_the_time_since_its_oldest_revision_and_five_minutes_are_enough()
    {
        await Put(Subscription);
        await _clock.FirstWait(_history.StartAsync);
        List<long> revisions = [];
        for (var minute = 0; minute < 10; minute++)
        {
            revisions.Add(await Put("hot"));
            await _clock.Tick(TimeSpan.FromMinutes(1));
        }

        Assert.Equal(TimeSpan.FromMinutes(10), _history.Covered);
        await _client.CompactAsync(revisions[5], cancellationToken: Cancellation);
        await _clock.Tick(TimeSpan.FromSeconds(5));

        Assert.Equal((TimeSpan.FromSeconds(245), 0), (_history.Covered, Warnings));
    }

    [Fact]
    public async Task A_compaction_before_the_start_causes_no_warning()
    {
        await _client.CompactAsync(await Put(Subscription), cancellationToken: Cancellation);

        await _clock.FirstWait(_history.StartAsync);
        await _clock.Tick(TimeSpan.FromSeconds(5));

        Assert.Equal((TimeSpan.FromSeconds(5), 0), (_history.Covered, Warnings));
    }

    [Fact]
    public void A_week_of_samples_stays_small_and_accurate()
    {
        const int Minutes = 7 * 24 * 60;
        var clock = new FakeTimeProvider();
        var times = new RevisionTimes(clock);

        for (var revision = 1; revision <= Minutes; revision++)
        {
            times.Add(revision);
            clock.Advance(TimeSpan.FromMinutes(1));
        }

        Assert.InRange(times.Count, 1, 1000);
        Assert.All([10, 100, 1000, 10_000], age => Assert.InRange(times.MinAgeOf(Minutes + 1 - age).TotalMinutes, 0.98 * age, age));
    }

    private async Task<long> Put(string key) => (await _client.PutAsync(key, "", cancellationToken: Cancellation)).Revision;
}
