using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.Serialization;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;

namespace Granary.Orleans.Storage;

/// <summary>Makes a state read as it was written, whatever the accessibility and the initializers of its members are.</summary>
/// <remarks>
/// Json.NET writes a member without a public setter, but does not read it. It also reads into the object that an initializer has created,
/// which adds to a collection's initial items, and modifies a shared instance such as <c>Money.Zero</c>.
/// </remarks>
internal class CompleteContracts : DefaultContractResolver
{
    private static readonly Type[] Stacks =
        [typeof(Stack<>), typeof(ConcurrentStack<>), typeof(ImmutableStack<>), typeof(IImmutableStack<>)];

    private static readonly MethodInfo CreateStackOf =
        typeof(CompleteContracts).GetMethod(nameof(CreateStack), BindingFlags.NonPublic | BindingFlags.Static)!;

    /// <summary>Whether Json.NET's own contract does not read a member of an object.</summary>
    public bool IsHidden(object owner, string name) =>
        ResolveContract(owner.GetType()) is JsonObjectContract contract
        && contract.Properties.GetClosestMatchProperty(name)?.AttributeProvider is HiddenAttributes;

    protected override JsonContract CreateContract(Type objectType)
    {
        var contract = base.CreateContract(objectType);
        if (contract is JsonArrayContract or JsonDictionaryContract && !objectType.IsArray)
        {
            contract.OnDeserializingCallbacks.Insert(0, RemoveInitialItems);
        }

        if (contract is JsonArrayContract { CollectionItemType: { } item } array && objectType.IsGenericType
            && Stacks.Contains(objectType.GetGenericTypeDefinition()))
        {
            var create = CreateStackOf.MakeGenericMethod(item).CreateDelegate<Func<Type, object, object>>();
            array.OverrideCreator = arguments => create(objectType, arguments[0]!);
            array.HasParameterizedCreator = true;
        }

        var lacksCreator = contract is JsonObjectContract { DefaultCreator: null, OverrideCreator: null, CreatorParameters.Count: 0 };
        if (lacksCreator && !objectType.IsAbstract && HiddenMembers.IsOfApplication(objectType))
        {
            contract.DefaultCreator = () => RuntimeHelpers.GetUninitializedObject(objectType);
        }

        return contract;
    }

    // The added members come last. A reader of an earlier release skips them, and must not miss the target of a reference.
    protected override List<MemberInfo> GetSerializableMembers(Type objectType)
    {
        var visible = base.GetSerializableMembers(objectType);
        return [.. visible, .. HiddenMembers.Beyond(visible, objectType)];
    }

    protected override JsonProperty CreateProperty(MemberInfo member, MemberSerialization memberSerialization)
    {
        var property = base.CreateProperty(member, memberSerialization);
        if (property is { Ignored: false, Writable: false } && HiddenMembers.TargetOf(member) is { } target)
        {
            property.Readable |= member is not PropertyInfo { CanRead: false };
            property.Writable = true;
            property.PropertyType = (target as FieldInfo)?.FieldType ?? property.PropertyType;
            property.ValueProvider = new HiddenValue(property.ValueProvider!, target);
            property.AttributeProvider = new HiddenAttributes(member);
        }

        var type = property.PropertyType!;
        if (property.Writable && !type.IsAssignableTo(typeof(IEnumerable)) && HiddenMembers.MayBeShared(type))
        {
            property.ObjectCreationHandling ??= ObjectCreationHandling.Replace;
        }

        return property;
    }

    // Json.NET writes a stack from its top, and would push the items in that order.
    private static object CreateStack<T>(Type stack, object written)
    {
        var items = ((IEnumerable<T>)written).Reverse();
        return stack.IsAssignableTo(typeof(IImmutableStack<T>))
            ? ImmutableStack.CreateRange(items)
            : Activator.CreateInstance(stack, items)!;
    }

    // The collection is kept, because it may have a comparer.
    private static void RemoveInitialItems(object collection, StreamingContext context)
    {
        if (collection is not ICollection { Count: 0 })
        {
            collection.GetType().GetMethod(nameof(IList.Clear), Type.EmptyTypes)?.Invoke(collection, []);
        }
    }

    private sealed class HiddenAttributes(MemberInfo member) : ReflectionAttributeProvider(member);
}
