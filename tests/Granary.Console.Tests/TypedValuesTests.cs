using System.Text.RegularExpressions;
using Granary.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Streams;
using static Granary.Console.Tests.ApplicationTests;
using static Microsoft.Playwright.Assertions;

namespace Granary.Console.Tests;

/// <summary>The Application view shows and takes values by the types that a silo has recorded.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class TypedValuesTests(Browser browser) : ConsoleTest(browser)
{
    private static readonly DateTimeOffset Noon = new(2030, 1, 31, 13, 0, 0, TimeSpan.FromHours(1));

    [Fact]
    public async Task A_letter_shows_its_members_by_name_and_its_subscriber()
    {
        using var silo = await StartSilo();
        var scan = new Weighed("Oslo", -12.50m, Noon, IsFragile: true, Stage.Sent)
        {
            Sizes = { ["Oslo"] = 0.1 },
            Delays = [TimeSpan.FromHours(25.5)],
            Utc = Noon.UtcDateTime,
            Day = new DateOnly(2030, 2, 1),
            Ratio = 0.1f,
            Lowest = long.MinValue,
            Highest = uint.MaxValue,
            Slot = (-1, "top"),
        };
        await silo.Services.GetRequiredKeyedService<IStreamProvider>("mail").GetStream<Scan>("scans", 16).OnNextAsync(scan);
        var page = await Open("#/application", Laptop);
        var letter = Rows(page, "Dead letters of mail");

        await letter.Locator(".items summary").ClickAsync();

        await Expect(letter.Locator(".items pre")).ToContainTextAsync(
            "Weighed { Place: “Oslo” Kilograms: -12.50 At: 2030-01-31T13:00:00+01:00 IsFragile: true Stage: Sent " +
            "Sizes: { “Oslo”: 0.1 } Delays: [ 1.01:30:00 ] Utc: 2030-01-31T12:00:00Z Day: 2030-02-01 Ratio: 0.1 " +
            "Lowest: -9223372036854775808 Highest: 4294967295 Slot: { Item1: -1 Item2: “top” } }");
        await Expect(letter).ToContainTextAsync("parcel/16");
        foreach (var (shared, own) in new[] { ("lea", "scale"), ("Kilograms", "cable") })
        {
            await page.GetByLabel("Search Dead letters").FillAsync(shared);
            await page.GetByText("No dead letter matches.").WaitForAsync();
            await page.GetByLabel("Search Dead letters").FillAsync(own);
            await Expect(letter).ToHaveCountAsync(1);
        }

        await silo.StopAsync(Cancellation);
    }

    [Fact]
    public async Task The_letters_of_one_item_name_their_subscribers()
    {
        using var silo = await StartSilo();
        await silo.Services.GetRequiredKeyedService<IStreamProvider>("mail").GetStream<string>("labels", "oslo").OnNextAsync("fragile");
        var letters = KeyRange.Prefix("orleans/post/queues/mail/dead/");
        await Eventually.Holds("both have failed", async () => await CountOf(letters) == 2, Generous, Cancellation);

        var rows = Rows(await Open("#/application", Laptop), "Dead letters of mail");

        await Expect(rows.Filter(new() { HasText = "printer/oslo" })).ToHaveCountAsync(1);
        await Expect(rows.Filter(new() { HasText = "customs/oslo" })).ToHaveCountAsync(1);
        await silo.StopAsync(Cancellation);
    }

    [Fact]
    public async Task An_index_is_searched_as_a_user_writes_and_a_large_state_is_corrected()
    {
        using var silo = await StartSilo();
        var parcel = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IParcelGrain>(16);
        await parcel.Save(new ParcelState("ann@example.com", Noon, Stage.Sent, new string('n', 2_500_000)));
        var page = await Open("#/application", Laptop);
        (string Index, string Text, string Shown)[] searches =
        [
            ("email", "Ann@Example.com ", "ann@example.com"), ("sent", "2030-01-31T12:00:00Z", "2030-01-31T12:00:00"),
            ("sent", "2030-01-31 21:00+09:00", "2030-01-31T12:00:00"), ("hour", "13:00", "13:00:00"), ("targets", "class, Enum", "20"),
            ("stage", "sent", "Sent"),
        ];
        foreach (var (index, text, shown) in searches)
        {
            await page.GotoAsync(AddressOf("#/application"));
            await Link(page, index).ClickAsync();
            await page.GetByLabel("Find by value").FillAsync(index == "hour" ? "0:00" : "0");
            await page.GetByText("No entry matches.").WaitForAsync();
            await page.GetByLabel("Find by value").FillAsync(text);
            await Expect(Rows(page, "Index entries")).ToHaveTextAsync([new Regex($"^parcel/16{shown}")]);
        }

        await Link(page, "parcel/16").ClickAsync();
        await page.GetByRole(AriaRole.Heading, new() { Name = "parcel/16" }).WaitForAsync();
        await page.GoBackAsync();
        await Expect(page.GetByLabel("Find by value")).ToHaveValueAsync("sent");
        await page.GoForwardAsync();
        await page.GetByLabel("Key", new() { Exact = true }).FillAsync("10");
        await page.GetByText("No grain with a state has such a key.").WaitForAsync();
        await Button(page, "Correct").ClickAsync();
        var editor = Dialog(page).Locator("textarea");
        await editor.FillAsync((await editor.InputValueAsync()).Replace("\n  \"Stage\": 1", "\"Stage\": 0", StringComparison.Ordinal));
        await Button(Dialog(page), "Save").ClickAsync();

        await Eventually.Holds("it is packed", async () => (await parcel.Read()).Stage == Stage.Packed, Generous, Cancellation);
        Assert.Equal(2_500_000, (await parcel.Read()).Notes.Length);
        Assert.Equal(3, await CountOf(KeyRange.Prefix("orleans/post/storage/Default/pieces/")));
        await silo.StopAsync(Cancellation);
    }

    [Fact]
    public async Task A_correction_that_would_expire_the_state_is_refused()
    {
        using var silo = await StartSilo();
        var parcel = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IParcelGrain>(16);
        await parcel.Save(new ParcelState("", Noon, Stage.Sent, "") { ExpiresAt = Noon.AddYears(100) });
        var page = await Open("#/application", Laptop);
        await Link(page, "parcel").ClickAsync();
        await Link(page, "16").ClickAsync();
        await Button(page, "Correct").ClickAsync();
        var editor = Dialog(page).Locator("textarea");

        await editor.FillAsync((await editor.InputValueAsync()).Replace("2130", "2013", StringComparison.Ordinal));
        await Button(Dialog(page), "Save").ClickAsync();

        await Expect(Dialog(page)).ToContainTextAsync("so it would be cleared");
        await silo.StopAsync(Cancellation);
    }

    private async Task<long> CountOf(KeyRange keys) =>
        (await Client.RangeAsync(keys, new RangeOptions { CountOnly = true }, Cancellation)).Count;

    private async Task<IHost> StartSilo()
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddGranaryClient(Server.Address);
        builder.UseOrleans(static silo => silo
            .UseGranaryClustering()
            .ConfigureEndpoints(System.Net.IPAddress.Loopback, LoopbackPorts.Take(), gatewayPort: 0)
            .Configure<ClusterOptions>(static cluster => cluster.ClusterId = cluster.ServiceId = "post")
            .AddGranaryGrainStorageAsDefault()
            .AddGranaryGrainStorage("PubSubStore")
            .AddGranaryQueueStreams("mail", static queues => queues.RetryTime = TimeSpan.FromMilliseconds(1))
            .AddGranaryIndex<ParcelState>("email", static parcel => parcel.Email, ignoreCase: true)
            .AddGranaryIndex<ParcelState>("sent", static parcel => parcel.SentAt)
            .AddGranaryIndex<ParcelState>("hour", static parcel => parcel.SentAt.TimeOfDay)
            .AddGranaryIndex<ParcelState>("targets", static _ => AttributeTargets.Class | AttributeTargets.Enum)
            .AddGranaryExpiry<ParcelState>(static parcel => parcel.ExpiresAt)
            .AddGranaryIndex<ParcelState>("stage", static parcel => parcel.Stage));
        var host = builder.Build();
        await host.StartAsync(Cancellation);
        return host;
    }
}
