using System.Collections;
using System.Reflection;
using System.Runtime.ExceptionServices;
using System.Runtime.Serialization;
using Granary.Orleans.Serialization.Collections;
using Granary.Orleans.Serialization.Objects;
using Granary.Orleans.Serialization.Values;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;

namespace Granary.Orleans.Serialization.JsonNet;

/// <summary>What Json.NET makes of a class and its attributes.</summary>
/// <param name="Members">The members that it sees, in its order.</param>
/// <param name="Creator">The constructor with parameters that it calls, or null.</param>
/// <param name="CreatorParameters">The names of the members that it passes to that constructor.</param>
/// <param name="IsOptIn">Whether only the members with an attribute are stored.</param>
/// <param name="Callbacks">The methods with attributes such as <c>[OnDeserialized]</c>.</param>
internal sealed record JsonNetContract(
    List<VisibleMember> Members, ConstructorInfo? Creator, string[] CreatorParameters, bool IsOptIn, SerializationCallbacks Callbacks)
{
    public static JsonNetContract Of(Type type, TypeCodecs codecs)
    {
        var contracts = codecs.Settings.Contracts;
        var contract = contracts.ResolveContract(type) as JsonObjectContract ?? contracts.AsObject(type);
        var callbacks = new SerializationCallbacks(
            Join(contract.OnSerializingCallbacks),
            Join(contract.OnSerializedCallbacks),
            Join(contract.OnDeserializingCallbacks),
            Join(contract.OnDeserializedCallbacks),
            type.IsAssignableTo(typeof(IDeserializationCallback)) && !TypeOrigin.IsFramework(type));
        var usesCreator = contract.OverrideCreator is not null || contract.DefaultCreator is null;
        var parameters = usesCreator ? contract.CreatorParameters : new JsonPropertyCollection(type);
        Type[] types = [.. parameters.Select(static one => one.PropertyType!)];
        var creator = types is [] ? null : type.GetConstructor(TypeFields.Declared, types);
        var isCollection = type.IsAssignableTo(typeof(IEnumerable)) && !TypeOrigin.IsFramework(type);
        var properties = contract.Properties.Where(one => !isCollection || !TypeOrigin.IsFramework(one.DeclaringType!));
        return new JsonNetContract(
            [.. properties.Select(property => Describe(property, contract, codecs))],
            creator,
            creator is null ? [] : [.. parameters.Select(static one => one.PropertyName!)],
            contract.MemberSerialization == MemberSerialization.OptIn,
            callbacks);
    }

    public static bool IsIgnored(MemberInfo member) =>
        Attribute.IsDefined(member, typeof(JsonIgnoreAttribute)) || Attribute.IsDefined(member, typeof(JsonExtensionDataAttribute));

    public static bool IsIncluded(MemberInfo member) => Attribute.IsDefined(member, typeof(JsonPropertyAttribute));

    /// <summary>Whether Json.NET fails on the null that stands for a type's default value.</summary>
    public static bool FailsOnDefault(TypeCodec codec) =>
        codec is ConvertedCodec { IsOfConverter: true } or NullableCodec { Underlying: ConvertedCodec }
            or CollectionCodec { Type.IsValueType: true };

    /// <summary>Returns the dictionary with <c>[JsonExtensionData]</c>, or null.</summary>
    public static ExtensionMembers? ExtensionOf(Type type, TypeCodecs codecs)
    {
        var contract = codecs.Settings.Contracts.ResolveContract(type) as JsonObjectContract;
        return contract?.ExtensionDataValueType is { } values ? new ExtensionMembers(contract, codecs.Of(values)) : null;
    }

    private static Action<object>? Join(IList<SerializationCallback> callbacks) => callbacks.Count == 0 ? null : instance =>
    {
        foreach (var callback in callbacks)
        {
            try
            {
                callback(instance, default);
            }
            catch (TargetInvocationException failure) when (failure.InnerException is not null)
            {
                ExceptionDispatchInfo.Throw(failure.InnerException);
            }
        }
    };

    private static VisibleMember Describe(JsonProperty property, JsonObjectContract contract, TypeCodecs codecs)
    {
        var member = VisibleContracts.MemberOf(property)!;
        var required = property.IsRequiredSpecified ? property.Required : contract.ItemRequired ?? Required.Default;
        var hasConverter = property.Converter is not null || property.ItemConverter is not null;
        Func<object?>? whenAbsent = null;
        if (required is Required.Always or Required.AllowNull)
        {
            whenAbsent = static () => throw new FormatException("It is required, and the text lacks it.");
        }
        else if (property.DefaultValueHandling?.HasFlag(DefaultValueHandling.Populate) == true)
        {
            whenAbsent = () => ConvertedCodec.Convert(property.DefaultValue, property.PropertyType!);
        }

        return new VisibleMember(member, property.PropertyName!, property.PropertyType!)
        {
            IsIgnored = property.Ignored,
            IsSet = property.Writable || contract.CreatorParameters.GetClosestMatchProperty(property.PropertyName!) is not null,
            RefusesNull = required == Required.DisallowNull && !property.PropertyType!.IsValueType,
            ShouldWrite = property.ShouldSerialize ?? property.GetIsSpecified,
            IsRequired = required is Required.Always or Required.AllowNull,
            WhenAbsent = whenAbsent,
            CreateCodec = hasConverter ? type => new ConvertedCodec(type, codecs, property) { IsOfConverter = true } : null,
        };
    }
}

/// <summary>A field or a property that Json.NET sees.</summary>
internal sealed class VisibleMember(MemberInfo member, string name, Type type)
{
    public MemberInfo Member => member;

    public string Name => name;

    public Type Type => type;

    public bool IsIgnored { get; init; }

    /// <summary>Whether Json.NET reads it by itself, through a setter or a constructor.</summary>
    public bool IsSet { get; init; }

    public bool RefusesNull { get; init; }

    public bool IsRequired { get; init; }

    /// <summary>The class's method such as <c>ShouldSerializeName</c>, or null.</summary>
    public Predicate<object>? ShouldWrite { get; init; }

    /// <summary>Returns its value for a text that lacks it, or throws; null if it keeps its initial value.</summary>
    public Func<object?>? WhenAbsent { get; init; }

    /// <summary>Null unless it has a converter of its own.</summary>
    public Func<Type, TypeCodec>? CreateCodec { get; init; }
}

internal sealed record SerializationCallbacks(
    Action<object>? OnSerializing,
    Action<object>? OnSerialized,
    Action<object>? OnDeserializing,
    Action<object>? OnDeserialized,
    bool IsDeserializationCallback)
{
    public bool RunAfterRead => OnDeserialized is not null || IsDeserializationCallback;

    public void EndRead(StateReader reader, object instance)
    {
        OnDeserialized?.Invoke(instance);
        if (!IsDeserializationCallback)
        {
            return;
        }

        // The interface promises a complete graph, but a struct has been copied by then.
        var callback = (IDeserializationCallback)instance;
        if (instance is ValueType)
        {
            callback.OnDeserialization(sender: null);
        }
        else
        {
            reader.Repair(() => callback.OnDeserialization(sender: null));
        }
    }
}
