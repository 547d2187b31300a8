using Microsoft.Extensions.DependencyInjection;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;
using Orleans.Serialization;
using Orleans.Storage;
using static Granary.Orleans.Tests.Storage.AttributedStates;
using static Granary.Orleans.Tests.Storage.OrdinaryStates;

namespace Granary.Orleans.Tests.Storage;

/// <summary>An application's attributes, converters and settings for Json.NET.</summary>
public sealed class StateAttributeTests
{
    internal const string Described = "a Friday Monday 00:01:00 5 4 kept 1 2 9 1";

    private static readonly IServiceProvider Silo = StateSerializers.BuildSilo();
    private static readonly IGrainStorageSerializer Ours = StateSerializers.Of(Silo);

    [Fact]
    public void An_excluded_member_is_not_stored_and_keeps_its_initial_value()
    {
        var text = Ours.Serialize(Payment.WithSecrets());

        var read = Ours.Deserialize<Payment>(text)!;

        Assert.DoesNotContain(Secret, text.ToString(), StringComparison.Ordinal);
        Assert.Equal((true, "unknown", "h", "n", 7), (read.IsPaid, read.Holder, read.Hash, read.Note, read.Attempts.Single()));
    }

    [Fact]
    public void A_member_that_only_Json_NET_has_stored_is_still_read_and_no_write_drops_it()
    {
        // A serializer remembers that it has read such a value.
        var own = StateSerializers.Of(StateSerializers.BuildSilo());
        var orleans = Silo.GetRequiredService<IGrainStorageSerializer>();
        own.Deserialize<Payment>(orleans.Serialize(new Payment { Card = "" }));
        own.Serialize(Payment.WithSecrets());

        var read = own.Deserialize<Payment>(orleans.Serialize(Payment.WithSecrets()))!;

        Assert.Equal((Secret, Secret), (read.Card, read.Code));
        Assert.Matches(@"Payment\.Card.*JsonProperty", Assert.Throws<InvalidOperationException>(() => own.Serialize(read)).Message);
        read.Card = null;
        Assert.Matches(@"Payment\.Code", Assert.Throws<InvalidOperationException>(() => own.Serialize(read)).Message);
        read.Code = null;
        Assert.True(own.Deserialize<Payment>(own.Serialize(read))!.IsPaid);
    }

    [Fact]
    public void A_member_with_an_ID_that_is_hidden_from_a_web_API_is_refused() =>
        StoredFieldTests.AssertRefused(new Login(), "Login.PasswordHash", "[Newtonsoft.Json.JsonProperty]");

    [Fact]
    public void The_attributes_of_Json_NET_apply()
    {
        var text = Ours.Serialize(Customized.Filled());

        Assert.Contains("\"n\":\"a\",\"first_day\":\"Friday\"", text.ToString(), StringComparison.Ordinal);
        Assert.Contains("[\"Monday\"]", text.ToString(), StringComparison.Ordinal);
        Assert.Equal(Described, Ours.Deserialize<Customized>(text)!.Describe());
    }

    [Fact]
    public void A_value_that_its_converter_cannot_read_is_not_saved() =>
        StoredFieldTests.AssertRefused(new WriteOnly { Text = "a" }, "WriteOnly.Text", "It only writes.");

    [Fact]
    public void A_deep_value_below_a_converter_is_read_or_refused()
    {
        var read = Ours.Deserialize<Chain>(Ours.Serialize(new Chain { First = Post.Thread(300) }))!;

        Assert.Equal(300, read.First!.Levels());
        StoredFieldTests.AssertRefused(new Chain { First = Post.Thread(100_000) }, "Chain.First", "1000 levels");
    }

    [Fact]
    public void A_subtype_that_cannot_be_stored_fails_the_write() =>
        StoredFieldTests.AssertRefused<Step>(new Callback(static () => { }), "Callback.action", "[NonSerialized]");

    [Fact]
    public void The_applications_settings_apply()
    {
        var order = new Order { Number = 255 };

        AssertText("\"Number\":\"FF\"", static settings => settings.Converters.Add(new Hexadecimal()));
        AssertText("\"Number\": 255", static settings => settings.Formatting = Formatting.Indented);
        AssertText("\"number\":255", static settings => settings.ContractResolver = new CamelCasePropertyNamesContractResolver());

        void AssertText(string expected, Action<JsonSerializerSettings> configure)
        {
            var serializer = StateSerializers.Of(StateSerializers.BuildSilo(
                services => services.Configure<OrleansJsonSerializerOptions>(options => configure(options.JsonSerializerSettings))));
            var text = serializer.Serialize(order);
            Assert.Equal(255, serializer.Deserialize<Order>(text)!.Number);
            Assert.Contains(expected, text.ToString(), StringComparison.Ordinal);
        }
    }
}
