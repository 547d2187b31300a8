using Granary.Orleans.Tests.OneTxn;
using Granary.Orleans.Tests.Queues;

namespace Granary.Orleans.Tests.Models;

/// <summary>A release reads the states of another whole, or does not start.</summary>
public sealed class ChangedStateTests(BothServers servers) : IAsyncDisposable
{
    private const string Here = "Granary.Orleans.Tests.Models";

    private static readonly First.Order Paid = new()
    {
        Credit = 250,
        Note = "gift",
        Status = First.Status.Paid,
        Tags = ["a", "b"],
        Lines = [new() { Sku = "tea" }],
        Marks = [1, 2],
        Payment = new First.Card("4111"),
    };

    private readonly QueueCluster _cluster = new(servers.Of(Product.Granary).Address);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Renamed_and_widened_types_read_each_others_states_and_keep_the_newer_members()
    {
        await StorePaidOrder();

        await _cluster.Deploy(Deployments.Holding<Compatible.Purchase>());
        var read = (await _cluster.Read<Compatible.Purchase>()).State!;
        Assert.Equal((250, "gift", Compatible.Stage.Paid, "tea"), (read.Balance, read.Comment, read.Status, read.Lines[0].Article));
        Assert.Equal(["a", "b"], read.Tags);
        Assert.Equal([1m, 2m], read.Marks);
        Assert.Equal(new Compatible.CreditCard("4111"), read.Payment);
        await _cluster.Change<Compatible.Purchase>(static purchase =>
        {
            purchase.Lines[0].Count = 3;
            return purchase with { Balance = 300, Favorite = purchase.Lines[0] };
        });

        await _cluster.Deploy(Deployments.Holding<First.Order>());
        await _cluster.Change<First.Order>(static order =>
        {
            Assert.Equal((300, Paid.Payment), (order.Credit, order.Payment));
            order.Lines[0].Sku = "coffee";
            return order with { Credit = 400 };
        });

        await _cluster.Deploy(Deployments.Holding<Compatible.Purchase>());
        read = (await _cluster.Read<Compatible.Purchase>()).State!;
        Assert.Equal((400, "coffee", 3), (read.Balance, read.Lines[0].Article, read.Lines[0].Count));
        Assert.Same(read.Lines[0], read.Favorite);
    }

    [Fact]
    public async Task A_refusal_lists_each_difference_with_its_remedy_and_a_file_gives_the_same_list()
    {
        await StorePaidOrder();
        var file = Path.Combine(Path.GetTempPath(), $"{_cluster.Id}.json");
        using var first = Deployments.Unstarted(Deployments.Holding<First.Order>());
        using var next = Deployments.Unstarted(Deployments.Holding<Breaking.Order>());
        Assert.Throws<FileNotFoundException>(() => first.CheckGranaryModel(file));
        first.SaveGranaryModel(file);
        first.CheckGranaryModel(file);
        var ofFile = Deployments.LinesOf(Assert.Throws<OrleansConfigurationException>(() => next.SaveGranaryModel(file)));
        File.Delete(file);

        var lines = await _cluster.Refusal(Deployments.Holding<Breaking.Order>());

        Assert.Equal(lines, ofFile);
        Assert.Collection(
            lines,
            static line => Assert.Matches(@"Order\.Credit has changed from Int32 to Int16.*AddGranaryUpgrade<Order>\(1, ", line),
            static line => Assert.Matches($@"Order\.Note is gone.*JsonProperty\(""Note""\).*Removal\(""{Here}.Breaking.Order.Note""", line),
            static line => Assert.Matches(@"Status\.Cancelled was 2, and is 1 now.*Cancelled = 2", line),
            static line => Assert.Matches(@"Status\.Paid was 1, and is 2 now.*Paid = 1", line),
            static line => Assert.Matches(@"Order\.Tags has changed from List<String> to Stack<String>", line),
            static line => Assert.Matches(@"Line\.Sku is gone.*\[Id\(0\)\]", line),
            static line => Assert.Matches($@"First\.Card, a subtype .* is gone.*\[Alias\(""{Here}.First.Card""\)\]", line),
            static line => Assert.Matches(@"Order\.Currency is new and required", line));
    }

    [Fact, Trait(Tier.Name, Tier.Native)]
    public async Task An_upgrade_runs_once_for_each_state_and_an_older_release_refuses_its_result()
    {
        await StorePaidOrder();

        await _cluster.Deploy(Deployments.Holding<Breaking.Order>(), Declare);
        await _cluster.Change<Breaking.Order>(static order => order with { });
        var read = (await _cluster.Read<Breaking.Order>()).State!;

        Assert.Equal((25, Breaking.Status.Paid, "EUR", "tea"), (read.Credit, read.Status, read.Currency, read.Lines[0].Name));
        Assert.DoesNotContain("gift", await _cluster.Text(), StringComparison.Ordinal);
        Assert.Matches("stored in version 1. Keep all calls", (await _cluster.Refusal(Deployments.Holding<Breaking.Order>()))[0]);
        await _cluster.Deploy(Deployments.Holding<First.Order>());
        var failure = await Assert.ThrowsAsync<InvalidOperationException>(() => _cluster.Read<First.Order>());
        Assert.Contains("upgraded to version 1", failure.Message, StringComparison.Ordinal);

        static void Declare(ISiloBuilder silo) => silo
            .AddGranaryRemoval($"{Here}.Breaking.Order.Note")
            .AddGranaryUpgrade<Breaking.Order>(1, static json =>
            {
                json["Credit"] = (int)json["Credit"]! / 10;
                json["Status"] = (3 - (int)json["Status"]!) % 3;
                json["Currency"] = "EUR";
                json["Lines"]![0]!["Name"] = (string?)json["Lines"]![0]!["Sku"];
                json["Payment"] = null;
            });
    }

    [Fact, Trait(Tier.Name, Tier.Native)]
    public async Task A_type_without_data_may_change_and_the_earlier_release_is_then_compared_again()
    {
        await _cluster.Deploy(Deployments.Holding<First.Order>());
        await _cluster.Deploy(Deployments.Holding<Breaking.Order>());
        await _cluster.Change<Breaking.Order>(static _ => new() { Currency = "EUR" });

        Assert.Contains(await _cluster.Refusal(Deployments.Holding<First.Order>()), static line => line.Contains("Currency is gone"));
    }

    [Fact, Trait(Tier.Name, Tier.Native)]
    public async Task A_new_member_does_not_get_the_data_of_one_that_has_had_its_name()
    {
        await _cluster.Deploy(Deployments.Holding<Original>());
        await _cluster.Change<Original>(static _ => new Original(250));
        var doubt = Assert.Single(await _cluster.Refusal(Deployments.Holding<Reused>()));
        Assert.Matches(@"Credit had \[Id\(0\)\], which Balance has now", doubt);

        await _cluster.Deploy(Deployments.Holding<Renamed>());
        await _cluster.Deploy(Deployments.Holding<Reused>());
        Assert.Equal(new Reused(250, 0), (await _cluster.Read<Reused>()).State);
        await _cluster.Change<Reused>(static _ => new Reused(300, 7));

        await _cluster.Deploy(Deployments.Holding<Original>());
        await _cluster.Change<Original>(static state => new Original(state.Credit + 1));
        await _cluster.Deploy(Deployments.Holding<Reused>());
        Assert.Equal(new Reused(301, 7), (await _cluster.Read<Reused>()).State);
    }

    [Fact, Trait(Tier.Name, Tier.Native)]
    public async Task A_single_value_can_become_a_class()
    {
        await _cluster.Deploy(Deployments.Holding<int>());
        await _cluster.Change<int>(static _ => 5);

        await _cluster.Deploy(Deployments.Holding<Original>(), static silo => silo
            .AddGranaryUpgrade<Original>(2, static json => json["Credit"] = (int)json["Credit"]! * 10)
            .AddGranaryUpgrade<Original>(1, static json =>
            {
                json["Credit"] = (int)json["$value"]!;
                json.Remove("$value");
            }));

        Assert.Equal(new Original(50), (await _cluster.Read<Original>()).State);
    }

    [Fact, Trait(Tier.Name, Tier.Native)]
    public async Task An_upgrade_builds_the_index_of_its_states_again()
    {
        await _cluster.Deploy(Deployments.Holding<Original>(), AddIndex);
        await _cluster.Change<Original>(static _ => new Original(5));

        await _cluster.Deploy(Deployments.Holding<Original>(), static silo =>
            AddIndex(silo.AddGranaryUpgrade<Original>(1, static json => json["Credit"] = (int)json["Credit"]! * 100)));

        Assert.Equal(1, await _cluster.States().Find<Original>("credit", 500).CountAsync(TestContext.Current.CancellationToken));

        static void AddIndex(ISiloBuilder silo) => silo.AddGranaryIndex<Original>("credit", static state => state.Credit);
    }

    [Fact, Trait(Tier.Name, Tier.Full)]
    public async Task Silos_record_their_models_concurrently_and_a_second_service_has_its_own()
    {
        Type[] releases = [Deployments.Holding<Original>(), Deployments.Holding<Renamed>()];
        await Task.WhenAll(releases.Select(release => Task.Run(() => _cluster.Join(release))));

        // Whichever was first, the other has taken its name for the member.
        var storages = _cluster.Hosts.Select(static host => StateSerializers.Of(host.Services)).ToList();
        var texts = storages.Select(static one => $"{one.Serialize(new Original(1))} {one.Serialize(new Renamed(1))}");
        Assert.Contains(texts, static text => !text.Contains("Credit") || !text.Contains("Balance"));

        await _cluster.Change<Original>(static _ => new Original(5));
        await using var other = new QueueCluster(servers.Of(Product.Granary).Address);
        await other.Deploy(Deployments.Holding<Breaking.Order>());
        Assert.Equal(1, await other.CountKeys($"orleans/{other.Id}/model/classes/holder/"));
    }

    [Fact]
    public async Task A_gap_in_the_versions_of_upgrades_stops_the_start()
    {
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() =>
            _cluster.Join(Deployments.Holding<Original>(), static silo => silo.AddGranaryUpgrade<Original>(2, static _ => { })));

        Assert.Contains("Declare each version from 1 on", refusal.Message, StringComparison.Ordinal);
    }

    private async Task StorePaidOrder()
    {
        await _cluster.Deploy(Deployments.Holding<First.Order>());
        await _cluster.Change<First.Order>(static _ => Paid);
    }

    private sealed record Original([property: Id(0)] int Credit);

    private sealed record Renamed([property: Id(0)] int Balance);

    private sealed record Reused([property: Id(0)] int Balance, [property: Id(1)] int Credit);
}
