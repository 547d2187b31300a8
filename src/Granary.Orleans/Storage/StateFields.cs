using System.Collections.Concurrent;
using System.Reflection;
using Orleans.Core;

namespace Granary.Orleans.Storage;

/// <summary>Finds the states in a grain's fields, also that of a <c>Grain&lt;TState&gt;</c>. Orleans does not list them.</summary>
internal static class StateFields
{
    private const BindingFlags Own = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly ConcurrentDictionary<Type, FieldInfo[]> OfClasses = new();

    public static IStorage[] Of(object grain) =>
        [.. OfClasses.GetOrAdd(grain.GetType(), FieldsOf).Select(field => field.GetValue(grain)).OfType<IStorage>().Distinct()];

    private static FieldInfo[] FieldsOf(Type? type) => type is null
        ? []
        : [.. type.GetFields(Own).Where(static field => field.FieldType.IsAssignableTo(typeof(IStorage))), .. FieldsOf(type.BaseType)];
}
