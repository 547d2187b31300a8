using System.Collections.Immutable;
using Granary.Orleans.Tests.Storage.Graphs;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;
using static Granary.Orleans.Tests.Storage.OrdinaryStates;

namespace Granary.Orleans.Tests.Storage;

/// <summary>A text with properties opens with all the data that it has, even if its writer could not read it.</summary>
public sealed class EarlierTextTests
{
    private static readonly IServiceProvider Silo = StateSerializers.BuildSilo();
    private static readonly IGrainStorageSerializer Ours = StateSerializers.Of(Silo);

    [Fact]
    public void The_text_of_Orleans_opens_with_the_data_that_Orleans_does_not_read() =>
        GeneratedState.AssertPass(States(), Silo.GetRequiredService<IGrainStorageSerializer>(), Ours);

    [Fact]
    public void A_text_that_only_Json_NET_accepts_is_read()
    {
        var text = new BinaryData("{ number: '7', /* by hand */ \"Lines\": [{ 'Article': 'tea', Price: 2.50 }] }");

        var order = Ours.Deserialize<Order>(text)!;

        Assert.Equal((7, new Line("tea", 2.50m)), (order.Number, order.Lines.Single()));
    }

    /// <summary>Json.NET writes all their data, and cannot read it back.</summary>
    internal static IEnumerable<GeneratedState> States()
    {
        var (receipt, quote) = (new Receipt(), new Quote());
        receipt.Add(new Line("tea"));
        receipt.Add(new Line("jam"));
        quote.Add("lamp");
        quote.Add("pen");
        var jobs = new PriorityQueue<string, int>([("late", 2), ("soon", 1)]);
        object[] states =
        [
            receipt,
            quote,
            new Sum(2, 3),
            new Draft { Title = "plan" },
            new Tariff { Cents = ImmutableDictionary.Create<string, int>(StringComparer.OrdinalIgnoreCase).Add("tea", 250) },
            new Tariff { Fields = { ["$type"] = "invoice", ["$id"] = "7", ["$values"] = "x" }, Jobs = jobs },
            new Tariff { Fields = { ["$ref"] = "1" } },
            Post.Thread(150),
            new Order { Lines = [new Line("tea"), new Line("jam")], Notes = { ["Door"] = "left" } },
        ];
        return states.Select(static state => new GeneratedState(state.GetType(), state));
    }
}
