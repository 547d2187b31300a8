using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;
using Granary.Orleans.Serialization;
using Granary.Orleans.Serialization.Collections;
using Granary.Orleans.Serialization.JsonNet;
using Granary.Orleans.Serialization.Objects;
using Granary.Orleans.Serialization.Values;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Models;

/// <summary>Makes records of the types of states, from the default serializer's descriptions.</summary>
internal sealed class StateDescriber(JsonStateSerializer serializer, Subtypes subtypes)
{
    /// <summary>Ends the key of the type of a member that has its own converter.</summary>
    public const string WithConverter = " with a converter";

    private static readonly Type[] Stacks = [typeof(Stack), typeof(Stack<>), typeof(ConcurrentStack<>), typeof(ImmutableStack<>)];

    public Dictionary<string, TypeRecord> Records { get; } = [];

    public Dictionary<string, TypeCodec> Codecs { get; } = [];

    public static TypeRecord OfEnum(Type type)
    {
        SortedDictionary<string, decimal> values = new(StringComparer.Ordinal);
        foreach (var value in type.GetFields(BindingFlags.Public | BindingFlags.Static))
        {
            values[value.Name] = Convert.ToDecimal(value.GetRawConstantValue(), CultureInfo.InvariantCulture);
        }

        return new TypeRecord(TypeKinds.Enum) { Values = new(values) };
    }

    /// <summary>Describes a type and all that it contains, and returns its key.</summary>
    public string Add(Type type) => Add(serializer.Codecs.Of(type));

    // The converter of an enum usually stores its names.
    private static TypeRecord OfConverted(Type type) => (Nullable.GetUnderlyingType(type) ?? type) is { IsEnum: true } named
        ? OfEnum(named) with { Kind = TypeKinds.Converted }
        : new TypeRecord(TypeKinds.Converted);

    private static string?[]? TupleNamesOf(StoredField field) =>
        (field.Visible?.Member ?? field.Info)?.GetCustomAttribute<TupleElementNamesAttribute>()?.TransformNames.ToArray();

    private static bool IsRequired(ObjectDescription owner, StoredField field)
    {
        var source = field.Visible?.Member ?? (MemberInfo?)field.Info;
        if (field.Visible?.IsRequired == true || source?.IsDefined(typeof(System.Text.Json.Serialization.JsonRequiredAttribute)) == true)
        {
            return true;
        }

        if (source?.IsDefined(typeof(RequiredMemberAttribute)) == true)
        {
            return field.IsDefault(field.Initial);
        }

        // The constructor would get null for a parameter that may not be null.
        var position = Array.FindIndex(owner.CreatorParameters, one => one.Equals(field.Name, StringComparison.OrdinalIgnoreCase));
        return position >= 0 && owner.Creator!.GetParameters()[position] is { HasDefaultValue: false, ParameterType.IsValueType: false } one
            && new NullabilityInfoContext().Create(one).WriteState == NullabilityState.NotNull;
    }

    private string Add(TypeCodec codec)
    {
        var key = serializer.Names.CurrentNameOf(codec.Type);
        if (Records.TryAdd(key, new TypeRecord(TypeKinds.Value)) && StateType.GenericDepthOf(codec.Type) <= StateType.MaxGenericDepth)
        {
            Codecs[key] = codec;
            Records[key] = Describe(codec);
        }

        return key;
    }

    private TypeRecord Describe(TypeCodec codec) => codec switch
    {
        NullableCodec nullable => new TypeRecord(TypeKinds.Nullable) { Item = Add(nullable.Underlying) },
        ScalarCodec { Type.IsEnum: true } => OfEnum(codec.Type),
        CollectionCodec collection => OfCollection(collection),
        OwnCollectionCodec { Fields.Description: { Inherited: not null, Fields.Length: 1 } } own => OfCollection(own.Items),
        OwnCollectionCodec own => OfObject(codec.Type, own.Fields.Description) with { Item = Add(own.Items) },
        ObjectCodec fields => OfObject(codec.Type, fields.Description),
        _ when codec.Type.IsAssignableTo(typeof(IAddressable)) => new TypeRecord(TypeKinds.Reference),
        OpenCodec when !TypeOrigin.IsFramework(codec.Type) => OfObject(codec.Type, description: null),
        ConvertedCodec when !TypeOrigin.IsFramework(codec.Type) => OfConverted(codec.Type),
        _ => new TypeRecord(TypeKinds.Value),
    };

    private TypeRecord OfCollection(CollectionCodec codec)
    {
        string[] parts = [.. codec.Parts.Select(part => Add(part.Codec))];
        var created = codec.DefaultType.IsConstructedGenericType ? codec.DefaultType.GetGenericTypeDefinition() : codec.DefaultType;
        var kind = Stacks.Contains(created) ? TypeKinds.Stack : TypeKinds.List;
        return codec.IsMap ? new TypeRecord(TypeKinds.Map) { Key = parts[0], Item = parts[1] } : new TypeRecord(kind) { Item = parts[0] };
    }

    private TypeRecord OfObject(Type type, ObjectDescription? description)
    {
        var isUnion = type.IsDefined(typeof(UnionAttribute));
        var cases = isUnion
            ? type.GetConstructors().SelectMany(static one => one.GetParameters()).Select(static one => one.ParameterType)
            : subtypes.Of(type).Where(IsStorable);
        string[] derived = [.. cases.Select(Add).Order(StringComparer.Ordinal)];
        return new TypeRecord(TypeKinds.Object)
        {
            Alias = type.GetCustomAttributes<AliasAttribute>(inherit: false).FirstOrDefault()?.Alias,
            IsAbstract = type.IsAbstract,
            IsStruct = type.IsValueType,
            IsUnion = isUnion,
            Members = [.. (description?.Members ?? []).Select(member => OfMember(description!, member)).OfType<MemberRecord>()],
            Subtypes = derived is [] ? null : derived,
        };
    }

    private MemberRecord? OfMember(ObjectDescription owner, StoredMember member) => member switch
    {
        StoredField field => new MemberRecord(field.Name, TypeOf(field))
        {
            Id = field.Id,
            IsRequired = IsRequired(owner, field),
            TupleNames = TupleNamesOf(field),
        },
        ShownProperty { IsSettable: true, IsExcluded: false } => new MemberRecord(member.Name, TypeOf(member)) { IsSetter = true },
        _ => null,
    };

    private string TypeOf(StoredMember member)
    {
        if (member.Visible?.CreateCodec is null)
        {
            return Add(member.Codec);
        }

        var key = serializer.Names.CurrentNameOf(member.Type) + WithConverter;
        Records.TryAdd(key, OfConverted(member.Type));
        return key;
    }

    // An implementation of an interface may be a service.
    private bool IsStorable(Type subtype)
    {
        try
        {
            return serializer.Describe(subtype).Problems is [];
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            return false;
        }
    }
}
