using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;
using Granary.Orleans.Serialization;
using Granary.Orleans.Serialization.Objects;
using Orleans;

namespace Granary.Orleans.Models;

/// <summary>Makes records of the types of items. Orleans' serializer stores them, by the IDs of their members.</summary>
internal sealed class ItemDescriber(TypeNames names)
{
    public Dictionary<string, TypeRecord> Records { get; } = [];

    public static bool IsGenerated(Type type) => type.IsDefined(typeof(GenerateSerializerAttribute)) && !TypeOrigin.IsFramework(type);

    /// <summary>Describes a type and all that it contains, and returns its key.</summary>
    public string Add(Type type)
    {
        var key = names.CurrentNameOf(type);
        if (Records.TryAdd(key, new TypeRecord(TypeKinds.Value)) && StateType.GenericDepthOf(type) <= StateType.MaxGenericDepth)
        {
            Records[key] = Describe(type);
        }

        return key;
    }

    private TypeRecord Describe(Type type)
    {
        if (type.IsEnum)
        {
            return StateDescriber.OfEnum(type);
        }

        if (Nullable.GetUnderlyingType(type) is { } underlying)
        {
            return new TypeRecord(TypeKinds.Nullable) { Item = Add(underlying) };
        }

        var isCollection = TypeOrigin.IsFramework(type) && type.IsAssignableTo(typeof(IEnumerable));
        Type[] items = type.IsArray ? [type.GetElementType()!] : isCollection ? type.GenericTypeArguments : [];
        return items switch
        {
            [var item] => new TypeRecord(TypeKinds.List) { Item = Add(item) },
            [var key, var value] => new TypeRecord(TypeKinds.Map) { Key = Add(key), Item = Add(value) },
            _ when TypeOrigin.IsFramework(type) && type.IsAssignableTo(typeof(ITuple)) =>
                new TypeRecord(TypeKinds.Object) { Members = [.. type.GenericTypeArguments.Select(ItemOfTuple)] },
            _ when IsGenerated(type) => new TypeRecord(TypeKinds.Object) { Members = [.. MembersOf(type)] },
            _ => new TypeRecord(TypeOrigin.IsFramework(type) ? TypeKinds.Value : TypeKinds.Converted),
        };
    }

    // Orleans numbers them from 1.
    private MemberRecord ItemOfTuple(Type type, int index) => new($"Item{index + 1}", Add(type)) { StoredName = $"0.{index + 1}" };

    // Each level of a class has IDs of its own, and so has the primary constructor of a record.
    private List<MemberRecord> MembersOf(Type type)
    {
        List<MemberRecord> members = [];
        var depth = 0;
        for (var level = type; level is not null && IsGenerated(level); level = level.BaseType, depth++)
        {
            var positional = level.GetMethods(TypeFields.Declared).FirstOrDefault(static one => one.Name == "Deconstruct")?.GetParameters();
            foreach (var member in level.GetMembers(TypeFields.Declared).OrderBy(static one => one.MetadataToken))
            {
                var position = Array.FindIndex(positional ?? [], one => one.Name == member.Name);
                var id = member.GetCustomAttribute<IdAttribute>() is { } own ? $"{own.Id}" : position < 0 ? null : $"p{position}";
                if (id is not null && ((member as FieldInfo)?.FieldType ?? (member as PropertyInfo)?.PropertyType) is { } declared)
                {
                    members.Add(new MemberRecord(member.Name, Add(declared)) { StoredName = $"{depth}.{id}" });
                }
            }
        }

        return members;
    }
}
