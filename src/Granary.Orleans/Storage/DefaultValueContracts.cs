using System.Reflection;
using System.Runtime.CompilerServices;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;

namespace Granary.Orleans.Storage;

/// <summary>Makes it safe to store the members of a state that are null, false or zero.</summary>
/// <remarks>
/// Orleans omits them, so its converters and many setters have never seen such a value. The converter of grain references fails on null,
/// and a default <c>ImmutableArray</c> cannot be written. So a default value that Orleans' serializer cannot write and read stays omitted.
/// </remarks>
/// <param name="standard">The settings of Orleans' own serializer.</param>
internal sealed class DefaultValueContracts(JsonSerializerSettings standard) : CompleteContracts
{
    protected override JsonProperty CreateProperty(MemberInfo member, MemberSerialization memberSerialization)
    {
        var property = base.CreateProperty(member, memberSerialization);
        var type = property.PropertyType!;
        var isNullable = !type.IsValueType || Nullable.GetUnderlyingType(type) is not null;
        var isSettable = property is { Ignored: false, Readable: true, Writable: true, Required: not Required.DisallowNull };
        var empty = isNullable || !isSettable ? null : RuntimeHelpers.GetUninitializedObject(type);
        if (isSettable && SurvivesRoundTrip(empty, property))
        {
            property.ValueProvider = new SetIfDifferent(property.ValueProvider!, empty);
        }
        else
        {
            property.DefaultValueHandling ??= standard.DefaultValueHandling;
            property.NullValueHandling ??= standard.NullValueHandling;
        }

        return property;
    }

    private bool SurvivesRoundTrip(object? empty, JsonProperty property)
    {
        var settings = property.Converter is { } own ? new(standard) { Converters = [own, .. standard.Converters] } : standard;
        try
        {
            var text = JsonConvert.SerializeObject(empty, property.PropertyType, settings);
            return Equals(empty, JsonConvert.DeserializeObject(text, property.PropertyType, settings));
        }
        catch (Exception)
        {
            return false;
        }
    }

    // A setter may reject the default value that its member starts with.
    private sealed class SetIfDifferent(IValueProvider member, object? empty) : IValueProvider
    {
        public object? GetValue(object target) => member.GetValue(target);

        public void SetValue(object target, object? value)
        {
            if (!Equals(value, empty) || !Equals(member.GetValue(target), empty))
            {
                member.SetValue(target, value);
            }
        }
    }
}
