using Granary.Orleans.Corrections;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;
using static Granary.Orleans.Tests.Storage.OrdinaryStates;

namespace Granary.Orleans.Tests.Storage;

/// <summary>The console may save an edited text only if the grain gets the edit.</summary>
public sealed class CorrectedTextTests
{
    private static readonly IServiceProvider Silo = StateSerializers.BuildSilo();
    private static readonly IGrainStorageSerializer Ours = StateSerializers.Of(Silo);

    [Fact]
    public void The_computed_members_in_the_text_of_Orleans_are_no_objection()
    {
        var text = Silo.GetRequiredService<IGrainStorageSerializer>().Serialize(new Order { Lines = [new Line("tea", 2m)] }).ToString();

        Assert.Contains("Total", text, StringComparison.Ordinal);
        Assert.Null(ObjectionTo<Order>(text, "tea", "jam"));
        Assert.Matches(@"^Order has no member at Lines\[0\]\.Artikel,", ObjectionTo<Order>(text, "Article", "Artikel"));
    }

    [Fact]
    public void An_edit_of_a_member_that_only_repeats_a_field_is_refused()
    {
        var text = Ours.Serialize(new Graphs.Shapes.Scaled { Age = 40 }).ToString();

        Assert.StartsWith("Scaled computes Age from", ObjectionTo<Graphs.Shapes.Scaled>(text, "40", "50"), StringComparison.Ordinal);
        Assert.Null(ObjectionTo<Graphs.Shapes.Scaled>(text, "40,\"_age\":41", "50,\"_age\":51"));
    }

    [Theory]
    [InlineData("250", "12.99", "^Cents takes a whole number, but has 12.99")]
    [InlineData("250", "true", "^Cents takes a number")]
    [InlineData("250", "12.0", null)]
    [InlineData("false", "5", "^IsPaid takes true or false")]
    [InlineData("\"Day\":1", "\"Day\":99", "^Day takes one of \"Sunday\", ")]
    [InlineData("\"Day\":1", "\"Day\":\"Friday\"", null)]
    [InlineData("\"Targets\":0", "\"Targets\":5", null)]
    [InlineData("\"a\":7", "\"a\":7.5", "^Seats.a takes a whole number")]
    [InlineData("\"a\":7", "\"a\":7,\"A\":8", null)]
    [InlineData("250", "250,\"Blokced\":false", "^Ticket has no member at Blokced")]
    [InlineData("250", "250,\"Cents\":1", "^Cents occurs twice")]
    [InlineData("250", "250,\"cents\":1", "^Ticket has no member at cents")]
    [InlineData("\"Later\":3", "\"Later\":4", "^Ticket has no member at Later")]
    public void A_value_must_be_one_of_its_type_unless_it_is_stored_already(string before, string after, string? objection)
    {
        const string Text = """{"Cents":250,"IsPaid":false,"Day":1,"Targets":0,"Seats":{"a":7},"Later":3}""" + "\n";

        Assert.Matches(objection ?? "^$", ObjectionTo<Ticket>(Text, before, after) ?? "");
    }

    [Theory]
    [InlineData("Price", "\"12,50\"", "would get as 1250")]
    [InlineData("Price", "1e-40", "would get as 0")]
    [InlineData("Price", "1.250e1", null)]
    [InlineData("Ratio", "9007199254740993", "would get as 9007199254740992")]
    [InlineData("Ratio", "0.10", null)]
    [InlineData("Ratio", "\"NaN\"", null)]
    [InlineData("Length", "\"24:00:00\"", "would get as \"24.00:00:00\"")]
    [InlineData("Length", "\"1.12:00:00\"", null)]
    [InlineData("Day", "\"03.05.2027\"", "would get as \"2027-03-05\"")]
    [InlineData("Day", "\"2027-05-03\"", null)]
    [InlineData("At", "\"05/06/2027\"", "would get as \"2027-05-06T")]
    [InlineData("At", "\"2027-05-06T10:00:00\"", "would get as \"2027-05-06T10:00:00[+-]")]
    [InlineData("At", "\"2027-05-06T10:00:00.000Z\"", null)]
    [InlineData("Name", "5", "would get as \"5\"")]
    [InlineData("$Price", "3", @"has no member at \$Price")]
    [InlineData("Twice", "4", "computes Twice .* remove this one")]
    public void A_value_that_would_be_read_as_another_is_refused(string member, string value, string? objection) =>
        Assert.Matches(objection ?? "^$", ObjectionTo<Booking>("{}\n", "{", $"{{\"{member}\":{value}") ?? "");

    [Fact]
    public void A_list_is_checked_too() =>
        Assert.StartsWith("[1] takes a whole number", ObjectionTo<List<long>>("[1,2]\n", "2", "2.5"), StringComparison.Ordinal);

    private static string? ObjectionTo<T>(string text, string before, string after)
    {
        Assert.Contains(before, text, StringComparison.Ordinal);
        var entered = text.Replace(before, after, StringComparison.Ordinal);
        var rewritten = Ours.Serialize(Ours.Deserialize<T>(new BinaryData(entered)));
        return IgnoredMembers.Objection(Ours, typeof(T), entered, rewritten.ToMemory(), text);
    }

    internal sealed class Booking
    {
        public decimal Price { get; set; }

        public double Ratio { get; set; }

        public TimeSpan Length { get; set; }

        public DateOnly Day { get; set; }

        public DateTimeOffset At { get; set; }

        public string? Name { get; set; }

        public decimal Twice => Price * 2;
    }

    internal sealed class Ticket
    {
        public long Cents { get; set; }

        public bool IsPaid { get; set; }

        public DayOfWeek Day { get; set; }

        public AttributeTargets Targets { get; set; }

        public Dictionary<string, long> Seats { get; set; } = [];
    }
}
