using System.Text.Json;
using Microsoft.Extensions.Primitives;
using Orleans.Storage;
using static Granary.Orleans.Tests.Storage.OrdinaryStates;

namespace Granary.Orleans.Tests.Storage;

/// <summary>What the default serializer stores of ordinary classes, and what its text looks like.</summary>
public sealed class StoredFieldTests
{
    private static readonly IGrainStorageSerializer Ours = StateSerializers.Of(StateSerializers.BuildSilo());

    [Fact]
    public void The_text_names_only_the_type_of_the_state()
    {
        var order = new Order { Number = 7, Lines = [new Line("Tee 🙂", 2.50m)], Notes = { ["Door"] = "<left>" } };

        Assert.Equal(
            $$"""{"$type":"{{typeof(Order)}}, Granary.Orleans.Tests, Format=2","Number":7,""" +
            """ "Lines":[{"Article":"Tee 🙂","Price":2.50}],"Notes":{"Door":"<left>"}}""".TrimStart(),
            Ours.Serialize(order).ToString());
    }

    [Fact]
    public void Only_a_shared_object_has_an_ID()
    {
        var tea = new Line("tea");

        var text = Ours.Serialize(new Order { Lines = new List<Line> { tea, new("jam"), tea } }).ToString();

        Assert.Contains(
            """[{"$id":"2","Article":"tea","Price":0},{"Article":"jam","Price":0},{"$ref":"2"}]""", text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_read_calls_no_getter_setter_or_constructor_with_parameters()
    {
        var text = Ours.Serialize(new Watched(3));
        Watched.Calls = 0;

        var read = Ours.Deserialize<Watched>(text)!;

        Assert.Equal((0, 3), (Watched.Calls, read.Size));
    }

    [Fact]
    public void A_shared_initial_list_is_replaced_and_not_filled()
    {
        var read = RoundTrip(new Topics { Chosen = new List<string> { "chess" } });

        Assert.Equal(("chess", "news"), (read.Chosen.Single(), Topics.Defaults.Single()));
    }

    [Fact]
    public void A_view_that_the_constructor_has_made_still_shows_its_list()
    {
        var shelf = new Shelf();
        shelf.Add("first");

        var read = RoundTrip(shelf);
        read.Add("second");

        Assert.Equal(["first", "second"], read.View);
    }

    [Fact]
    public void A_node_stays_in_its_linked_list()
    {
        var recent = new Recent();
        recent.Add("tea");
        recent.Add("jam");

        Assert.Equal("jam", RoundTrip(recent).Remove("tea"));
    }

    [Fact]
    public void A_collection_that_would_lose_its_items_or_its_comparer_is_refused()
    {
        Assert.Equal("tea", RoundTrip(new Catalog(comparer: null) { new Line("tea") })["tea"].Article);
        AssertRefused(new Catalog(StringComparer.OrdinalIgnoreCase), "comparer of its own");
        AssertRefused(new StringValues("tea"), "without its items");
    }

    [Fact]
    public void A_member_that_the_text_lacks_gets_its_initializer()
    {
        var text = Text<Versioned>("""{"Name":"a"}""");

        var read = Ours.Deserialize<Versioned>(text)!;

        Assert.Equal(("a", 10, "new"), (read.Name, read.Limit, read.Tags.Single()));
    }

    [Fact]
    public void A_property_may_become_a_view_of_a_private_field()
    {
        Assert.Equal(["lamp"], Ours.Deserialize<Quote>(Text<Quote>("""{"Lines":["lamp"]}"""))!.Lines);
        Assert.Equal("tea", Ours.Deserialize<Receipt>(Text<Receipt>("""{"Lines":[{"Article":"tea"}]}"""))!.Lines[0].Article);
    }

    [Fact]
    public void A_reference_finds_its_target_in_a_member_that_the_class_has_lost()
    {
        var text = Text<Order>("""{"Removed":{"$id":"2","Article":"tea"},"Lines":[{"$ref":"2"},{"$ref":"2"}]}""");

        var lines = Ours.Deserialize<Order>(text)!.Lines;

        Assert.Equal("tea", lines[0].Article);
        Assert.Same(lines[0], lines[1]);
    }

    [Fact]
    public void A_set_finds_the_keys_that_contain_it()
    {
        var (ann, bob) = (new Person("ann") { Version = 1 }, new Person("bob") { Version = 2 });
        ann.Friends = [ann, bob];
        bob.Friends = [ann];

        var read = RoundTrip(ann);

        Assert.Contains(read, read.Friends);
        Assert.Contains(read, read.Friends.Single(static friend => friend.Name == "bob").Friends);
    }

    [Fact]
    public void A_set_that_would_read_back_with_other_keys_is_refused()
    {
        var (changed, cyclic) = (new Person("ann"), new Person("ann") { Version = 1 });
        changed.Friends = [new Person("bob"), new Person("bob") { Version = 1 }];
        changed.Friends.First().Version = 1;
        cyclic.Fixed = [cyclic];

        AssertRefused(changed, "Person.Friends", "have become equal");
        AssertRefused(cyclic, "Person.Fixed", "immutable");
    }

    [Fact]
    public void A_comparer_with_fields_is_kept_only_if_the_initializer_has_it()
    {
        var read = RoundTrip(new Ranking { Scores = { 1, 3, 2 } });

        Assert.Equal([3, 2, 1], read.Scores.ToList());
        var other = new Ranking { Scores = new(Comparer<int>.Create(static (first, second) => first - second)) };
        AssertRefused(other, "Ranking.Scores", "initializer");
    }

    [Fact]
    public void A_state_of_the_greatest_depth_is_read_on_a_small_stack_and_a_deeper_one_is_refused()
    {
        var levels = 0;
        var thread = new Thread(() => levels = RoundTrip(Post.Thread(5000)).Levels(), maxStackSize: 256 << 10);
        thread.Start();
        thread.Join();

        Assert.Equal(5000, levels);
        AssertRefused(Post.Thread(5001), "Post.Answers", "more than 10000");
    }

    [Fact]
    public void An_array_that_contains_itself_is_refused()
    {
        var array = new object[1];
        array[0] = array;

        AssertRefused(array, "more than 10000");
    }

    [Theory]
    [InlineData("""{"Number":"many"}""", "Order.Number")]
    [InlineData("""{"Number":null}""", "cannot be null")]
    [InlineData("""{"Lines":{"Article":"tea"}}""", "needs a JSON array")]
    [InlineData("""{"Lines":[{"$ref":"9"}]}""", "$id 9")]
    [InlineData("""{"Lines":[{"$id":"2","Article":"a"},{"$id":"2","Article":"b"}]}""", "Two objects have the $id 2")]
    [InlineData("""{"Notes":{"a":"1","A":"2"}}""", "Two of its keys")]
    [InlineData("""{"Number":1} {}""", "cannot be read")]
    [InlineData("""{"Number":1""", "cannot be read")]
    public void A_damaged_text_is_an_error_that_names_the_place(string members, string expected)
    {
        var failure = Assert.Throws<InvalidOperationException>(() => Ours.Deserialize<Order>(Text<Order>(members)));

        Assert.Contains(expected, failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_text_of_a_later_format_is_not_read()
    {
        var text = Ours.Serialize(new Order()).ToString().Replace("Format=2", "Format=3", StringComparison.Ordinal);

        var failure = Assert.Throws<InvalidOperationException>(() => Ours.Deserialize<Order>(new BinaryData(text)));

        Assert.Contains("later release", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_JSON_element_keeps_its_content() =>
        Assert.Equal("[1.50]", RoundTrip(new Tariff { Body = JsonElement.Parse("[1.50]") }).Body.GetRawText());

    internal static void AssertRefused<T>(T state, params string[] words)
    {
        var refusal = Assert.Throws<InvalidOperationException>(() => Ours.Serialize(state));
        Assert.All(words, word => Assert.Contains(word, refusal.Message, StringComparison.Ordinal));
    }

    private static BinaryData Text<T>(string members) =>
        new($$"""{"$type":"{{typeof(T)}}, Granary.Orleans.Tests, Format=2",{{members[1..]}}""");

    private static T RoundTrip<T>(T state) => Ours.Deserialize<T>(Ours.Serialize(state))!;

    private sealed record Versioned(string Name, int Limit = 10)
    {
        public List<string> Tags { get; init; } = ["new"];
    }

    private sealed class Ranking
    {
        public SortedSet<int> Scores { get; set; } = new(Comparer<int>.Create(static (one, other) => other - one));
    }
}
