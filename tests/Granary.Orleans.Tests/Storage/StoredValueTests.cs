using System.Buffers;
using System.ComponentModel;
using System.Data;
using System.Globalization;
using System.Net.Mail;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Microsoft.Extensions.DependencyInjection;
using Newtonsoft.Json.Linq;
using Orleans.Storage;
using static Granary.Orleans.Tests.Storage.StoredFieldTests;

namespace Granary.Orleans.Tests.Storage;

/// <summary>Values for which Json.NET's form is not enough read back unchanged, or are refused with their member's name.</summary>
public sealed class StoredValueTests
{
    private const string Time = "2020-01-01T00:00:00+02:00";

    private static readonly IServiceProvider Silo = StateSerializers.BuildSilo();
    private static readonly IGrainStorageSerializer Ours = StateSerializers.Of(Silo);

    [Fact]
    public void A_string_may_be_a_sequence_of_characters() => Assert.Equal("ab", RoundTrip<IEnumerable<char>>("ab"));

    [Fact]
    public void A_token_keeps_its_strings_times_and_numbers()
    {
        object[] values = [Time, "/Date(1)/", DateTime.UnixEpoch, 12345678901234567.891m, 0.1, 1e-7];
        var offset = new DateTimeOffset(2020, 1, 1, 0, 0, 0, TimeSpan.FromMinutes(83));

        Assert.Equal(values, RoundTrip(new JObject { ["all"] = new JArray(values) })["all"]!.Select(static one => ((JValue)one).Value));
        Assert.Equal(offset.Offset, ((DateTimeOffset)RoundTrip<JToken>(offset)).Offset);
        Assert.Equal(Time, (string?)Assert.IsType<JArray>(RoundTrip<object>(new JArray(Time)))[0]);
    }

    [Fact]
    public void Extension_data_keeps_a_string_that_looks_like_a_time() =>
        Assert.Equal(Time, (string?)RoundTrip(new Extended { Rest = { ["at"] = Time } }).Rest["at"]);

    [Theory]
    [InlineData("<r><a>1</a><b>2</b><a>3</a></r>")]
    [InlineData("<r x=\"1\">one<b /> two</r>")]
    public void XML_keeps_its_order(string xml)
    {
        Assert.Equal(xml, RoundTrip(XElement.Parse(xml)).ToString(SaveOptions.DisableFormatting));
        Assert.Equal(xml, RoundTrip(XDocument.Parse(xml)).ToString(SaveOptions.DisableFormatting));
    }

    [Fact]
    public void A_path_stays_an_absolute_URI()
    {
        var path = new Uri(Path.GetFullPath("/a"));

        Assert.Equal((true, path.OriginalString), (RoundTrip(path).IsAbsoluteUri, RoundTrip(path).OriginalString));
    }

    [Fact]
    public void A_regular_expression_keeps_its_timeout()
    {
        var read = RoundTrip(new Regex("a+", RegexOptions.IgnoreCase, TimeSpan.FromSeconds(2)));

        Assert.Equal(("a+", RegexOptions.IgnoreCase, 2), (read.ToString(), read.Options, read.MatchTimeout.Seconds));
    }

    [Fact]
    public void Binary_data_keeps_its_media_type()
    {
        var read = RoundTrip(new BinaryData("tea", "text/plain; a=\"b,c\""));

        Assert.Equal(("tea", "text/plain; a=\"b,c\""), (read.ToString(), read.MediaType));
    }

    [Fact]
    public void A_sequence_keeps_its_bytes() => Assert.Equal([1, 2], RoundTrip(new ReadOnlySequence<byte>([1, 2])).ToArray());

    [Fact]
    public void A_time_zone_keeps_its_rules()
    {
        var paris = TimeZoneInfo.FindSystemTimeZoneById("Europe/Paris");

        Assert.Equal(paris, RoundTrip(paris));
    }

    [Fact]
    public void A_class_whose_type_converter_only_parses_is_stored_as_its_fields() => Assert.Equal(7, RoundTrip(new Size(7)).Length);

    [Fact]
    public void A_table_that_would_lose_a_type_is_refused()
    {
        using var table = new DataTable();
        table.Columns.Add("Name", typeof(string));
        table.Rows.Add("tea");
        Assert.Equal("tea", RoundTrip(table).Rows[0][0]);

        table.Columns.Add("Price", typeof(decimal));
        table.Rows[0][1] = 1.5m;
        AssertRefused(new Box<DataTable>(table), ".Value", "columns");
    }

    [Fact]
    public void A_class_of_NET_that_cannot_be_stored_is_refused_without_a_value()
    {
        AssertRefused<Box<Random>?>(null, ".Value", "[JsonIgnore]");
        AssertRefused<Box<FileInfo>?>(null, ".Value", "[JsonIgnore]");
        AssertRefused<Box<MailAddress>?>(null, ".Value", "string");
    }

    [Fact]
    public void A_private_class_of_NET_gets_a_remedy_that_can_be_followed() =>
        AssertRefused(new Box<Encoding>(Encoding.UTF8), ".Value", "private to .NET");

    [Fact]
    public void Invalid_JSON_is_refused_with_its_member()
    {
        AssertRefused(new Box<JsonElement>(JsonElement.Parse("\"\\ud800\"")), ".Value");
        AssertRefused(new Box<JsonNode>(new JsonObject { ["a"] = double.NaN }), ".Value");
    }

    [Fact]
    public void A_key_whose_hash_code_has_no_end_is_read_from_Orleans_text_and_refused()
    {
        var parent = new Parent();
        var child = new Child { Parent = parent };
        parent.Children.Add(child);
        parent.Main = child;

        Assert.Single(Ours.Deserialize<Parent>(Silo.GetRequiredService<IGrainStorageSerializer>().Serialize(parent))!.Children);
        AssertRefused(parent, "Parent.Children", "GetHashCode");
    }

    private static T RoundTrip<T>(T value) => Ours.Deserialize<Box<T>>(Ours.Serialize(new Box<T>(value)))!.Value;

    private sealed record Box<T>(T Value);

    private sealed record Parent
    {
        public HashSet<Child> Children { get; } = [];

        public Child? Main { get; set; }
    }

    private sealed record Child
    {
        public Parent? Parent { get; set; }
    }

    private sealed class Extended
    {
        [Newtonsoft.Json.JsonExtensionData]
        public Dictionary<string, JToken> Rest { get; } = [];
    }

    [TypeConverter(typeof(SizeConverter))]
    private sealed class Size(int length)
    {
        public int Length { get; } = length;
    }

    private sealed class SizeConverter : TypeConverter
    {
        public override bool CanConvertFrom(ITypeDescriptorContext? context, Type sourceType) => sourceType == typeof(string);

        public override object ConvertFrom(ITypeDescriptorContext? context, CultureInfo? culture, object value) =>
            new Size(((string)value).Length);
    }
}
