using System.ComponentModel;
using System.Globalization;
using System.Runtime.Serialization;
using Microsoft.Extensions.Logging;
using Newtonsoft.Json;
using Newtonsoft.Json.Converters;
using Newtonsoft.Json.Linq;
using Newtonsoft.Json.Serialization;
using Orleans;
using SystemJson = System.Text.Json.Serialization;

namespace Granary.Orleans.Tests.Storage;

#pragma warning disable CS0169, CS0414, CS0649, CA1823, IDE0044, IDE0051, IDE0052 // Only the serializer uses some of these fields.

/// <summary>States with attributes and converters, and states that cannot be stored.</summary>
internal static class AttributedStates
{
    public const string Secret = "0000-1111";

    internal sealed class Login
    {
        [Id(0)]
        [SystemJson.JsonIgnore]
        public string? PasswordHash { get; set; }
    }

    internal sealed class Payment
    {
        [NonSerialized]
        private string? _pin;

        private string? _code;

        [Id(0)]
        private List<int> _attempts = [];

        [JsonIgnore]
        public List<int> Attempts => [.. _attempts];

        public bool IsPaid { get; set; }

        [SystemJson.JsonIgnore]
        public string? Card { get; set; }

        [JsonIgnore]
        public string? Holder { get; set; } = "unknown";

        [SystemJson.JsonIgnore]
        public string? Code { get => _code; set => _code = value; }

        [SystemJson.JsonIgnore]
        [JsonProperty]
        public string? Hash { get; set; }

        [SystemJson.JsonIgnore(Condition = SystemJson.JsonIgnoreCondition.WhenWritingNull)]
        public string? Note { get; set; }

        public string? Token { get; set; }

        public static Payment WithSecrets() => new()
        {
            IsPaid = true,
            _pin = Secret,
            _attempts = [7],
            Card = Secret,
            Holder = Secret,
            Code = Secret,
            Token = Secret,
            Hash = "h",
            Note = "n",
        };

        public bool ShouldSerializeToken() => !IsPaid;
    }

    [JsonObject(NamingStrategyType = typeof(SnakeCaseNamingStrategy))]
    internal sealed class Customized
    {
        [JsonProperty("n")]
        public string? Name { get; set; }

        [JsonConverter(typeof(StringEnumConverter))]
        public DayOfWeek FirstDay { get; set; }

        [JsonProperty(ItemConverterType = typeof(StringEnumConverter))]
        public List<DayOfWeek> Days { get; set; } = [];

        [JsonIgnore]
        public TimeSpan Timeout { get; set; }

        public int TimeoutSeconds { get => (int)Timeout.TotalSeconds; set => Timeout = TimeSpan.FromSeconds(value); }

        [DefaultValue(5)]
        [JsonProperty(DefaultValueHandling = DefaultValueHandling.IgnoreAndPopulate)]
        public int Retries { get; set; }

        public Shape? Outline { get; set; }

        public Chosen? Choice { get; set; }

        public JObject? Document { get; set; }

        public object? Anything { get; set; }

        [JsonExtensionData]
        public Dictionary<string, JToken> Rest { get; } = [];

        [JsonIgnore]
        public int Reads { get; private set; }

        public static Customized Filled() => new()
        {
            Name = "a",
            FirstDay = DayOfWeek.Friday,
            Days = [DayOfWeek.Monday],
            Timeout = TimeSpan.FromMinutes(1),
            Retries = 5,
            Outline = new Square(4),
            Choice = new Chosen { Kept = "kept", Dropped = Secret },
            Document = new JObject { ["$type"] = 1 },
            Anything = new JArray(1, "two"),
            Rest = { ["extra"] = 9 },
        };

        public string Describe() => $"{Name} {FirstDay} {Days.Single()} {Timeout} {Retries} {((Square)Outline!).Side} {Choice!.Kept}"
            + $"{Choice.Dropped} {Document!["$type"]} {((JArray)Anything!).Count} {Rest["extra"]} {Reads}";

        [OnDeserialized]
        private void Count(StreamingContext context) => Reads++;
    }

    [DataContract]
    internal sealed class Chosen
    {
        [DataMember(Name = "k")]
        public string? Kept { get; set; }

        public string? Dropped { get; set; }
    }

    [JsonConverter(typeof(ShapeConverter))]
    internal abstract class Shape;

    [GenerateSerializer]
    internal sealed class Square : Shape
    {
        public Square(int side) => Side = side;

        [Id(0)]
        public int Side { get; private set; }
    }

    internal sealed class Chain
    {
        [JsonConverter(typeof(Passing))]
        public OrdinaryStates.Post? First { get; set; }
    }

    internal sealed class WriteOnly
    {
        [JsonConverter(typeof(Unreadable))]
        public string? Text { get; set; }
    }

    internal sealed class Unfit
    {
        private Func<int>? _callback;
        private ILogger<Unfit>? _logger;

        public List<Task>? Work { get; set; }

        public Cached? Cache { get; set; }

        public Masked? Mask { get; set; }
    }

    internal sealed class Cached
    {
        private Dictionary<string, int> _byName = [];

        public List<string> Names { get; } = [];

        [OnDeserialized]
        private void Index(StreamingContext context) => Names.ForEach(name => _byName.Add(name, name.Length));
    }

    internal sealed class Masked
    {
        private string? _number;

        [JsonIgnore]
        public string? Card { get => _number; set => _number = value; }
    }

    internal abstract class Step;

    internal sealed class Callback(Action action) : Step
    {
        public void Run() => action();
    }

    /// <summary>An application's converter for all its numbers of one type.</summary>
    internal sealed class Hexadecimal : JsonConverter<int>
    {
        public override void WriteJson(JsonWriter writer, int value, JsonSerializer serializer) =>
            writer.WriteValue(value.ToString("X", CultureInfo.InvariantCulture));

        public override int ReadJson(
            JsonReader reader, Type objectType, int existingValue, bool hasExistingValue, JsonSerializer serializer) =>
            int.Parse((string)reader.Value!, NumberStyles.HexNumber, CultureInfo.InvariantCulture);
    }

    private sealed class ShapeConverter : JsonConverter<Shape>
    {
        public override bool CanWrite => false;

        public override void WriteJson(JsonWriter writer, Shape? value, JsonSerializer serializer) => throw new NotSupportedException();

        public override Shape ReadJson(
            JsonReader reader, Type objectType, Shape? existingValue, bool hasExistingValue, JsonSerializer serializer)
        {
            var square = new Square(0);
            serializer.Populate(JObject.Load(reader).CreateReader(), square);
            return square;
        }
    }

    private class Passing : JsonConverter
    {
        public override bool CanConvert(Type objectType) => true;

        public override void WriteJson(JsonWriter writer, object? value, JsonSerializer serializer) => serializer.Serialize(writer, value);

        public override object? ReadJson(JsonReader reader, Type objectType, object? existingValue, JsonSerializer serializer) =>
            serializer.Deserialize(reader, objectType);
    }

    private sealed class Unreadable : Passing
    {
        public override object ReadJson(JsonReader reader, Type objectType, object? existingValue, JsonSerializer serializer) =>
            throw new NotSupportedException("It only writes.");
    }
}
