using System.Globalization;
using System.Text;
using Granary.Orleans.Indexes;

namespace Granary.Orleans.Tests.OneTxn;

public sealed class IndexValueTests
{
    private readonly Random _random = new(Seeds.Next("GRANARY_SEED"));

    [Fact]
    public void Numbers_of_all_types_sort_by_their_values()
    {
        object[] ascending =
        [
            double.NegativeInfinity, double.MinValue, long.MinValue, -100, -99.5m, -11, -10.5f, (sbyte)-10, -1, -1e-300, 0, double.Epsilon,
            0.001m, 0.1, DayOfWeek.Monday, 1.01m, (byte)9, 10u, 1e15, ulong.MaxValue, double.MaxValue, double.PositiveInfinity,
        ];
        AssertOrder(ascending.Select(IndexValues.Encode));
        AssertOrder(Enumerable.Range(0, 2000).Select(_ => RandomDouble()).Distinct().Order().Select(static one => IndexValues.Encode(one)));
    }

    [Theory]
    [InlineData(30, 30L)]
    [InlineData(30, 30.0)]
    [InlineData(0.1f, 0.1)]
    [InlineData(0, -0.0)]
    [InlineData(DayOfWeek.Tuesday, 2)]
    public void Equal_numbers_of_different_types_are_one_value(object first, object second) =>
        Assert.Equal(IndexValues.Encode(first), IndexValues.Encode(second));

    [Fact]
    public void Strings_sort_by_their_bytes_and_keep_their_prefixes()
    {
        string[] parts = ["", "\0", "\u0001", " ", "!", "\"", "#", "/", "0", "2", "a", "é", "😀", "\uffff"];
        var texts = Enumerable.Range(0, 2000).Select(_ => string.Concat(_random.GetItems(parts, 3))).Distinct().ToList();

        AssertOrder(texts.OrderBy(static text => (Bytes)text).Select(IndexValues.Encode));
        Assert.All(texts.Zip(texts.Skip(1), static (text, other) => (Text: text, Prefix: other[..Math.Min(1, other.Length)])), pair =>
        {
            var prefix = Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(pair.Prefix));
            Assert.Equal(
                pair.Text.StartsWith(prefix, StringComparison.Ordinal),
                IndexValues.Encode(pair.Text).StartsWith(IndexValues.PartsOf(prefix, ignoreCase: false)[0], StringComparison.Ordinal));
        });
    }

    [Fact]
    public void Dates_sort_by_their_instants()
    {
        var noon = new DateTime(2027, 1, 4, 12, 0, 0, DateTimeKind.Utc);
        object[] ascending = [DateTime.MinValue, new DateOnly(2027, 1, 4), noon, noon.AddTicks(1), DateTimeOffset.MaxValue];

        AssertOrder(ascending.Select(IndexValues.Encode));
        Assert.Equal(IndexValues.Encode(noon), IndexValues.Encode(new DateTimeOffset(2027, 1, 4, 14, 0, 0, TimeSpan.FromHours(2))));
    }

    [Fact]
    public void Guids_sort_as_they_compare() =>
        AssertOrder(Enumerable.Range(0, 200).Select(static _ => Guid.NewGuid()).Order().Select(static id => IndexValues.Encode(id)));

    [Fact]
    public void Tuples_sort_item_by_item_with_null_first()
    {
        string[] texts = ["", " ", "!", "a", "a ", "a!", "ab"];
        int?[] numbers = [null, -10, -1, 0, 1, 10];

        AssertOrder(texts.SelectMany(text => numbers.SelectMany(number => texts.Select(last => IndexValues.Encode((text, number, last))))));
    }

    [Fact]
    public void Times_and_byte_arrays_sort_by_their_values()
    {
        AssertOrder(new[] { TimeSpan.MinValue, TimeSpan.FromTicks(-1), TimeSpan.Zero, TimeSpan.FromDays(1) }
            .Select(one => IndexValues.Encode(one)));
        AssertOrder(new byte[][] { [], [0], [0, 0], [9], [10], [255] }.Select(IndexValues.Encode));
        Assert.Single(IndexValues.Flatten(new byte[] { 1, 2 }));
    }

    [Fact]
    public void A_typed_ID_is_its_value_and_case_can_be_ignored()
    {
        Assert.Equal(IndexValues.Encode((7, "a")), IndexValues.Encode((new OrderId(7), new Code("a"))));
        Assert.Empty(IndexValues.Flatten(new Code(null)));
        Assert.Equal(IndexValues.Encode("ΟΔΟΣ@Example.com", ignoreCase: true), IndexValues.Encode("οδος@example.COM", ignoreCase: true));
    }

    [Fact]
    public void No_culture_changes_a_value()
    {
        var index = StateIndex.Of<Account, object?>("a", one => ($"{one.Age}", (DayOfWeek)one.Age), false, false, 0);
        var account = new Account { Age = -1 };
        var culture = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        culture.NumberFormat.NegativeSign = "\u2212";

        CultureInfo.CurrentCulture = culture;

        Assert.Equal([IndexValues.Encode(("-1", -1))], index.ValuesOf(account).Keys);
        Assert.Same(culture, CultureInfo.CurrentCulture);
    }

    // A state's key follows each value.
    private static void AssertOrder(IEnumerable<string> ascending)
    {
        var all = ascending.ToList();
        Assert.All(all.Zip(all.Skip(1)), static pair => Assert.True((Bytes)$"{pair.First}~~~" < (Bytes)pair.Second, $"{pair}"));
    }

    private double RandomDouble() => Math.Round((_random.NextDouble() - 0.5) * 10, _random.Next(4)) * Math.Pow(10, _random.Next(-20, 20));

    private readonly record struct OrderId(long Value);

    private sealed record Code(string? Text);
}
