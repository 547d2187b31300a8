using Granary.Client;
using Granary.Streams;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.Application.Tests.Web;

/// <summary>A subscription that misses changes or holds back erasure fails a health check, whose remedy ends that.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class SubscriptionHealthTests : WebTest
{
    private const string Keys = "orleans/granary/streams/";

    [Fact]
    public async Task A_removed_subscriber_is_reported_until_its_checkpoints_are_deleted()
    {
        var first = await Start(WithSeats);
        await StoreOf(first).PutAsync("seats/1", "", cancellationToken: Cancellation);
        await AwaitKey(first, "seen/1");
        await AwaitHealthy(first);
        await Stop(first);

        var second = await Start();

        var prefix = (await AwaitFault(second, "No silo has the subscriber seat/")).Split("delete the keys under ")[1].TrimEnd('.');
        Assert.StartsWith($"{Keys}checkpoints/seat/", prefix, StringComparison.Ordinal);
        await StoreOf(second).DeleteAsync(KeyRange.Prefix(prefix), cancellationToken: Cancellation);
        await AwaitHealthy(second);
    }

    [Fact]
    public async Task Each_key_that_keeps_changes_from_a_grain_is_reported_until_it_is_deleted()
    {
        var app = await Start(WithSeats);
        await AwaitKey(app, $"{Keys}service");
        (string Key, string Fault)[] faults =
        [
            ("seats/first", "names no grain of type seat"),
            ($"{Keys}subscriptions/cart/1/a/b", "is not a valid subscription"),
            ($"{Keys}implicit/renamed/granary-changes-under%3Aseats%2F", "No grain class continues"),
            ($"{Keys}service", "The service 'other' has claimed"),
        ];

        foreach (var (key, fault) in faults)
        {
            await StoreOf(app).PutAsync(key, "other", cancellationToken: Cancellation);
            await AwaitFault(app, fault);
            await StoreOf(app).DeleteAsync(key, cancellationToken: Cancellation);
            await AwaitHealthy(app);
        }
    }

    [Fact]
    public async Task A_gap_that_may_hide_a_deletion_is_reported()
    {
        await Stop(await Start(WithSeats));
        var without = await Start();
        await StoreOf(without).PutAsync("seats/1", "", cancellationToken: Cancellation);
        await StoreOf(without).DeleteAsync("seats/1", cancellationToken: Cancellation);
        var last = await StoreOf(without).PutAsync("other", "", cancellationToken: Cancellation);
        await StoreOf(without).CompactAsync(last.Revision, cancellationToken: Cancellation);
        await Stop(without);

        Assert.Contains("OnImplicitGap", await AwaitFault(await Start(WithSeats), "seat/* fails"), StringComparison.Ordinal);
    }

    private static void WithSeats(ISiloBuilder silo) =>
        silo.UseGranary().Configure<GrainTypeOptions>(static types => types.Classes.Add(typeof(SeatGrain)));

    private static Task<HealthReport> HealthOf(IHost app) =>
        app.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Cancellation);

    private static Task AwaitHealthy(IHost app) =>
        Eventually.Holds("it is healthy", async () => (await HealthOf(app)).Status == HealthStatus.Healthy, Generous, Cancellation);

    private static async Task<string> AwaitFault(IHost app, string words)
    {
        var description = "";
        await Eventually.Holds(words, IsReported, Generous, Cancellation);
        return description;

        async Task<bool> IsReported()
        {
            var entry = (await HealthOf(app)).Entries["granary-subscriptions"];
            description = entry.Description ?? "";
            return entry.Status == HealthStatus.Degraded && description.Contains(words, StringComparison.Ordinal);
        }
    }

    // It is private, so only the silos that add it have it.
    [ImplicitStreamSubscription(CommitStream.KeysUnder + "seats/")]
    private sealed class SeatGrain(IGranaryClient store) : Grain, IGrainWithIntegerKey, IStreamSubscriptionObserver
    {
        public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
            handleFactory.Create<Commit>().ResumeAsync((_, _) => store.PutAsync($"seen/{this.GetPrimaryKeyLong()}", ""));
    }
}
