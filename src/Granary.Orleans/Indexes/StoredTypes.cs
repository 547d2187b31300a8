using System.Collections.Concurrent;
using System.Reflection;

namespace Granary.Orleans.Indexes;

/// <summary>Finds an event-sourced grain's state inside the class in which Orleans stores it.</summary>
internal static class StoredTypes
{
    // Event sourcing is an optional package, so its type is known by name.
    private const string Wrapper = "Orleans.EventSourcing.StateStorage.GrainStateWithMetaData`1";

    private static readonly ConcurrentDictionary<Type, PropertyInfo?> Contents = new();

    public static Type ContentOf(Type stored) => PropertyOf(stored)?.PropertyType ?? stored;

    public static object? Unwrap(object? stored) =>
        stored is not null && PropertyOf(stored.GetType()) is { } content ? content.GetValue(stored) : stored;

    private static PropertyInfo? PropertyOf(Type type) => !type.IsConstructedGenericType ? null
        : Contents.GetOrAdd(type, static type => type.GetGenericTypeDefinition().FullName == Wrapper ? type.GetProperty("State") : null);
}
