using System.Runtime.Serialization;
using Newtonsoft.Json;
using Newtonsoft.Json.Converters;
using Orleans.Storage;
using static Granary.Orleans.Tests.Storage.AttributedStates;
using static Granary.Orleans.Tests.Storage.StoredFieldTests;
using SystemJson = System.Text.Json.Serialization;

namespace Granary.Orleans.Tests.Storage;

#pragma warning disable CA1032, CA1064, SYSLIB0051 // The exceptions are states as applications write them.

/// <summary>No excluded value is stored, and no other is dropped. The write of a null state makes only the checks of a start.</summary>
public sealed class StateExclusionTests
{
    private static readonly IGrainStorageSerializer Ours = StateSerializers.Of(StateSerializers.BuildSilo());

    [Fact]
    public void A_field_behind_a_converted_property_is_refused() => AssertRefused<Trimming?>(null, "Trimming._number", "Card");

    [Fact]
    public void A_dictionary_behind_an_excluded_property_is_refused()
    {
        AssertRefused<Bag?>(null, "Bag._values", "Password");
        AssertRefused<LazyBag?>(null, "LazyBag._values", "Password");
    }

    [Fact]
    public void A_property_behind_an_excluded_one_of_the_same_name_is_refused() => AssertRefused<Hiding?>(null, "Hiding.Password");

    [Fact]
    public void A_field_behind_a_view_that_is_hidden_from_a_web_API_is_refused() =>
        AssertRefused<Viewed?>(null, "Viewed._lines", "[JsonInclude]", "[NonSerialized]");

    [Fact]
    public void A_member_that_is_ignored_when_writing_is_not_stored() =>
        Assert.DoesNotContain(Secret, Ours.Serialize(new WriteIgnored { Password = Secret }).ToString(), StringComparison.Ordinal);

    [Fact]
    public void An_excluded_property_may_convert_a_field_that_another_shows() =>
        Assert.Equal(250, Ours.Deserialize<Price>(Ours.Serialize(new Price { Euros = 2.5m }))!.Cents);

    [Fact]
    public void An_included_private_property_stores_an_excluded_member() =>
        Assert.Equal(5, Ours.Deserialize<Timed>(Ours.Serialize(new Timed { Timeout = TimeSpan.FromSeconds(5) }))!.Timeout.Seconds);

    [Fact]
    public void A_field_that_GetObjectData_cannot_know_is_refused() => AssertRefused<CodedException?>(null, "Code", "GetObjectData");

    [Fact]
    public void An_exception_without_a_serialized_form_is_refused_as_such() => AssertRefused<PlainException?>(null, "an exception");

    private sealed class Trimming
    {
        private string? _number;

        [JsonConverter(typeof(StringEnumConverter))]
        public string? Card { get => _number?.Trim(); set => _number = value; }
    }

    private sealed class Bag
    {
        private readonly Dictionary<string, string> _values = [];

        public string Name { get => _values["name"]; set => _values["name"] = value; }

        [JsonIgnore]
        public string Password { get => _values["password"]; set => _values["password"] = value; }
    }

    private sealed class LazyBag
    {
        private Dictionary<string, string?>? _values;

        [JsonIgnore]
        public string? Password { get => _values?.GetValueOrDefault("password"); set => (_values ??= [])["password"] = value; }
    }

    private class Account
    {
        public virtual string? Password { get; set; }
    }

    private sealed class Hiding : Account
    {
        [JsonIgnore]
        public new string? Password { get => base.Password; set => base.Password = value; }
    }

    private sealed class Viewed
    {
        private readonly List<int> _lines = [];

        [SystemJson.JsonIgnore]
        public IReadOnlyList<int> Lines => _lines;
    }

    private sealed class WriteIgnored
    {
        [SystemJson.JsonIgnore(Condition = SystemJson.JsonIgnoreCondition.WhenWriting)]
        public string? Password { get; set; }
    }

    private sealed class Price
    {
        private int _amount;

        public int Cents { get => _amount; set => _amount = value; }

        [JsonIgnore]
        public decimal Euros { get => _amount / 100m; set => _amount = (int)(value * 100); }
    }

    private sealed class Timed
    {
        [SystemJson.JsonIgnore]
        public TimeSpan Timeout { get; set; }

        [SystemJson.JsonInclude]
        private long Ticks { get => Timeout.Ticks; set => Timeout = new TimeSpan(value); }
    }

    [Serializable]
    private sealed class CodedException(SerializationInfo info, StreamingContext context) : Exception(info, context)
    {
        public int Code { get; set; }
    }

    private sealed class PlainException(int code) : Exception("failed")
    {
        public int Code { get; } = code;
    }
}
