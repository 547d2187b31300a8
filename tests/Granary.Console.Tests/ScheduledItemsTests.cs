using System.Text.RegularExpressions;
using Granary.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Streams;
using static Granary.Console.Tests.ApplicationTests;
using static Microsoft.Playwright.Assertions;

namespace Granary.Console.Tests;

/// <summary>The items that are due later. The shop schedules none, so a silo in this process does.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ScheduledItemsTests(Browser browser) : ConsoleTest(browser)
{
    [Fact]
    public async Task Scheduled_items_are_listed_by_their_own_time_until_they_are_canceled()
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddGranaryClient(Server.Address);
        builder.UseOrleans(static silo => silo
            .UseGranaryClustering()
            .ConfigureEndpoints(System.Net.IPAddress.Loopback, LoopbackPorts.Take(), gatewayPort: 0)
            .Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = "post")
            .AddGranaryGrainStorageAsDefault()
            .AddGranaryGrainStorage("PubSubStore")
            .AddGranaryQueueStreams("mail"));
        using var host = builder.Build();
        await host.StartAsync(Cancellation);
        var scheduler = host.Services.GetRequiredService<GranaryScheduler>();
        var stream = host.Services.GetRequiredKeyedService<IStreamProvider>("mail").GetStream<string>("mails", "ann");
        var inTokyo = DateTimeOffset.UtcNow.ToOffset(TimeSpan.FromHours(9));
        await scheduler.ScheduleAsync(stream, "later", inTokyo.AddDays(3.5), "follow/up", Cancellation);
        await scheduler.ScheduleAsync(stream, "sooner", DateTimeOffset.UtcNow.AddHours(1), cancellationToken: Cancellation);

        // An earlier release can leave the key of an item's earlier time behind.
        var times = await Client.RangeAsync(KeyRange.Prefix("orleans/post/due/times/"), cancellationToken: Cancellation);
        await Put((Regex.Replace($"{times.KeyValues[^1].Key}", @"/d\d{4}", "/d2999"), ""));
        var page = await Open("#/application", Laptop);

        var rows = Rows(page, "Scheduled items of mail");
        await Expect(rows).ToHaveTextAsync(
            [new Regex(@"^mails/ann“sooner”in 5\d min"), new Regex("^mails/ann“later”follow/upin 3 d 11 h$")]);
        await page.GetByLabel("Search Scheduled items").FillAsync("Follow");
        await Expect(rows).ToHaveTextAsync([new Regex("^mails/ann“later”")]);
        await page.GetByLabel("Search Scheduled items").FillAsync("");
        await scheduler.CancelAsync(stream, "follow/up", Cancellation);
        await Expect(rows).ToHaveCountAsync(1);
        await host.StopAsync(Cancellation);
    }
}
