using System.Text.RegularExpressions;
using Orleans.Storage;

namespace Granary.Orleans.Tests.Models;

/// <summary>A release writes the members again that only a later one knows.</summary>
public sealed partial class UnknownMemberTests
{
    private static readonly IGrainStorageSerializer Serializer = StateSerializers.Of(StateSerializers.BuildSilo());

    [Fact]
    public void References_lead_into_unknown_members_out_of_them_and_between_them()
    {
        var (known, hidden, shared) = (new Node { Name = "known" }, new Node { Name = "hidden" }, new Node { Name = "shared" });
        int[] pair = [1, 2];
        hidden.Next = hidden;
        var state = new Later { Early = [known, hidden, shared], Nodes = [known, shared], Late = [hidden], Left = pair, Right = pair };

        var older = As<Earlier>(state);
        older.Nodes[0].Name = "changed";
        older.Nodes.RemoveAt(1);
        var read = As<Later>(As<Earlier>(older));

        Assert.Equal(["changed", "hidden", "shared"], read.Early.Select(static one => one.Name));
        Assert.Same(read.Early[0], Assert.Single(read.Nodes));
        Assert.Same(read.Early[1], read.Late[0]);
        Assert.Same(read.Late[0], read.Late[0].Next);
        Assert.Equal([1, 2, 1, 2], [.. read.Left, .. read.Right]);
    }

    [Fact]
    public void The_unknown_member_of_a_struct_makes_the_state_read_only()
    {
        var read = Serializer.Deserialize<Earlier>(Retype<Earlier>(new Earlier(), "\"Amount\":0", "\"Amount\":5,\"Currency\":\"EUR\""))!;

        Assert.Equal(5, read.Price.Amount);
        var refusal = Assert.Throws<InvalidOperationException>(() => Serializer.Serialize(read));
        Assert.Contains($"AddGranaryRemoval(\"{typeof(UnknownMemberTests)}.Money.Currency\")", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_copy_of_a_nested_record_keeps_them_and_a_new_or_removed_one_has_none()
    {
        var read = ReadLines();
        read.Lines = [read.Lines[0] with { Count = 2 }, read.Lines[1], new Line("new", 1)];
        Serializer.Serialize(read);
        read.Lines = [read.Lines[0] with { Count = 3 }, read.Lines[2]];

        Assert.Contains("""[{"Sku":"tea","Count":3,"Price":9},{"Sku":"new","Count":1}]""", $"{Serializer.Serialize(read)}");
    }

    [Fact]
    public void A_record_that_may_be_a_copy_is_refused()
    {
        var read = ReadLines();
        read.Lines[0] = read.Lines[0] with { Sku = "coffee" };

        var refusal = Assert.Throws<InvalidOperationException>(() => Serializer.Serialize(read));
        Assert.Contains($"AddGranaryRemoval(\"{typeof(UnknownMemberTests)}.Line.Price\")", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void An_excluded_member_is_not_kept()
    {
        var read = Serializer.Deserialize<Earlier>(Retype<Earlier>(new Earlier(), "\"Nodes\"", "\"Token\":\"secret\",\"Nodes\""));

        Assert.DoesNotContain("secret", $"{Serializer.Serialize(read)}", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("System.Collections.Generic.List`1[[System.Int32, System.Private.CoreLib]], System.Private.CoreLib")]
    [InlineData("System.Int32[], System.Private.CoreLib")]
    public void A_set_does_not_drop_the_duplicates_of_an_earlier_list(string type)
    {
        var text = new BinaryData($$"""{"$id":"1","$type":"{{type}}","$values":[1,1]}""");

        var refusal = Assert.Throws<InvalidOperationException>(() => Serializer.Deserialize<HashSet<int>>(text));
        Assert.Contains("Two of its keys are equal", refusal.Message, StringComparison.Ordinal);
    }

    private static Earlier ReadLines() => Serializer.Deserialize<Earlier>(
        Retype<Earlier>(new Earlier { Lines = [new("tea", 1), new("jam", 1)] }, "\"Count\":1", "\"Count\":1,\"Price\":9"))!;

    private static T As<T>(object state) => Serializer.Deserialize<T>(Retype<T>(state, "{", "{"))!;

    private static BinaryData Retype<T>(object state, string oldText, string newText)
    {
        var text = $"{(state is Later later ? Serializer.Serialize(later) : Serializer.Serialize((Earlier)state))}";
        return new BinaryData(RootName().Replace(text, $"+{typeof(T).Name},", 1).Replace(oldText, newText, StringComparison.Ordinal));
    }

    [GeneratedRegex(@"\+(Earlier|Later),")]
    private static partial Regex RootName();

    private readonly record struct Money<T>(T Amount);

    private sealed record Line(string Sku, int Count);

    private sealed class Node
    {
        public string? Name { get; set; }

        public Node? Next { get; set; }
    }

    private sealed class Earlier
    {
        public List<Node> Nodes { get; set; } = [];

        public List<Line> Lines { get; set; } = [];

        public Money<int> Price { get; set; }

        [Newtonsoft.Json.JsonIgnore]
        public string? Token { get; set; }
    }

    private sealed class Later
    {
        public List<Node> Early { get; set; } = [];

        public List<Node> Nodes { get; set; } = [];

        public List<Node> Late { get; set; } = [];

        public int[] Left { get; set; } = [];

        public int[] Right { get; set; } = [];
    }
}
