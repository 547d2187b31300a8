using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Collections.Specialized;
using System.Dynamic;
using System.Reflection;

namespace Granary.Orleans.Serialization.Collections;

/// <summary>The collections of .NET with two types, such as its dictionaries.</summary>
internal static class MapKinds<TKey, TValue>
    where TKey : notnull
{
    private const BindingFlags NonPublic = BindingFlags.Instance | BindingFlags.NonPublic;

    /// <summary>Returns null for a type that is none of them.</summary>
    /// <param name="declared">The type of a member, which may be an interface.</param>
    /// <param name="type">The class that implements it.</param>
    /// <param name="codecs">The codecs of the keys and values.</param>
    public static CollectionCodec? Find(Type declared, Type type, TypeCodecs codecs)
    {
        var definition = type.IsConstructedGenericType ? type.GetGenericTypeDefinition() : type;
        if (definition == typeof(PriorityQueue<,>))
        {
            return new SequenceCodec<(TKey, TValue)>(declared, type, PriorityQueue(type), codecs) { HasKeys = false };
        }

        if (definition == typeof(Lookup<,>))
        {
            return new SequenceCodec<KeyValuePair<TKey, List<TValue>>>(declared, type, Lookup(type), codecs) { HasKeys = false };
        }

        var kind = FindMutable(type, definition) ?? FindImmutable(type, definition);
        return kind is null ? null : new MapCodec<TKey, TValue>(declared, type, kind, codecs);
    }

    private static CollectionKind<KeyValuePair<TKey, TValue>>? FindMutable(Type type, Type definition)
    {
        Type[] typed =
        [
            typeof(Dictionary<,>), typeof(SortedDictionary<,>), typeof(SortedList<,>), typeof(OrderedDictionary<,>),
            typeof(ConcurrentDictionary<,>), typeof(ExpandoObject),
        ];
        if (typed.Contains(definition))
        {
            return SequenceKinds<KeyValuePair<TKey, TValue>>.Mutable(type) with { Fill = Refill };
        }

        if (type == typeof(NameValueCollection))
        {
            return new() { Items = NamedValues, Create = static (_, _) => new NameValueCollection(), Fill = RefillNamedValues };
        }

        if (type == typeof(StringDictionary))
        {
            return new() { Items = Entries, Create = static (_, _) => new StringDictionary(), Fill = RefillStrings };
        }

        if (type == typeof(HybridDictionary))
        {
            var ignoresCase = type.GetFields(NonPublic).Single(static field => field.FieldType == typeof(bool));
            return Untyped(typeof(Hashtable)) with
            {
                Create = static (comparer, _) => new HybridDictionary(caseInsensitive: comparer is not null),
                Comparer = map => (bool)ignoresCase.GetValue(map)! ? StringComparer.OrdinalIgnoreCase : null,
            };
        }

        Type[] untyped = [typeof(Hashtable), typeof(SortedList), typeof(OrderedDictionary), typeof(ListDictionary)];
        return untyped.Contains(type) ? Untyped(type) : null;
    }

    // These have no public property for their comparer. A sorted one starts with a new comparer for the current culture.
    private static CollectionKind<KeyValuePair<TKey, TValue>> Untyped(Type type)
    {
        var comparerType = type == typeof(SortedList) || type == typeof(ListDictionary) ? typeof(IComparer) : typeof(IEqualityComparer);
        var comparer = type.GetFields(NonPublic).Single(field => field.FieldType == comparerType);
        return new()
        {
            Items = Entries,
            Create = (chosen, _) => type.GetConstructor(chosen is null ? [] : [comparerType])!.Invoke(chosen is null ? [] : [chosen]),
            Fill = RefillUntyped,
            TakesId = true,
            ComparerType = comparerType,
            Comparer = map => comparer.GetValue(map) is { } found and not Comparer ? found : null,
        };
    }

    private static CollectionKind<KeyValuePair<TKey, TValue>>? FindImmutable(Type type, Type definition) => definition switch
    {
        _ when definition == typeof(ImmutableDictionary<,>) => new()
        {
            Build = static (pairs, comparer) =>
                ImmutableDictionary.Create<TKey, TValue>((IEqualityComparer<TKey>?)comparer).SetItems(pairs),
            ComparerType = typeof(IEqualityComparer<TKey>),
            Comparer = static map => ((ImmutableDictionary<TKey, TValue>)map).KeyComparer,
        },
        _ when definition == typeof(ImmutableSortedDictionary<,>) => new()
        {
            Build = static (pairs, comparer) => ImmutableSortedDictionary.Create<TKey, TValue>((IComparer<TKey>?)comparer).SetItems(pairs),
            ComparerType = typeof(IComparer<TKey>),
            Comparer = static map => ((ImmutableSortedDictionary<TKey, TValue>)map).KeyComparer,
        },
        _ when definition == typeof(FrozenDictionary<,>) => new()
        {
            Build = static (pairs, comparer) => pairs.ToFrozenDictionary((IEqualityComparer<TKey>?)comparer),
            ComparerType = typeof(IEqualityComparer<TKey>),
            Comparer = static map => ((FrozenDictionary<TKey, TValue>)map).Comparer,
        },
        _ when definition == typeof(ReadOnlyDictionary<,>) => SequenceKinds<KeyValuePair<TKey, TValue>>.View(
            type, "Dictionary", FindMutable(typeof(Dictionary<TKey, TValue>), typeof(Dictionary<,>))!),
        _ => null,
    };

    // Adding the items in the order of the heap gives the same heap.
    private static CollectionKind<(TKey, TValue)> PriorityQueue(Type type) => SequenceKinds<(TKey, TValue)>.Mutable(type) with
    {
        Items = static queue => ((PriorityQueue<TKey, TValue>)queue).UnorderedItems,
        Fill = static (collection, items) =>
        {
            var queue = (PriorityQueue<TKey, TValue>)collection;
            queue.Clear();
            items.ForEach(item => queue.Enqueue(item.Item1, item.Item2));
        },
    };

    private static CollectionKind<KeyValuePair<TKey, List<TValue>>> Lookup(Type type) => new()
    {
        Items = static lookup => ((ILookup<TKey, TValue>)lookup).Select(static group => KeyValuePair.Create(group.Key, group.ToList())),
        Build = static (groups, comparer) => groups
            .SelectMany(static group => group.Value, static (group, value) => (group.Key, Value: value))
            .ToLookup(static one => one.Key, static one => one.Value, (IEqualityComparer<TKey>?)comparer),
        ComparerType = typeof(IEqualityComparer<TKey>),
        Comparer = type.GetFields(NonPublic).Single(static field => field.FieldType == typeof(IEqualityComparer<TKey>)).GetValue,
    };

    private static void Refill(object collection, List<KeyValuePair<TKey, TValue>> pairs)
    {
        var map = (IDictionary<TKey, TValue>)collection;
        map.Clear();
        foreach (var (key, value) in pairs)
        {
            map[key] = value;
        }
    }

    private static IEnumerable<KeyValuePair<TKey, TValue>> Entries(object collection)
    {
        foreach (DictionaryEntry entry in (IEnumerable)collection)
        {
            yield return new((TKey)entry.Key, (TValue)entry.Value!);
        }
    }

    private static void RefillUntyped(object collection, List<KeyValuePair<TKey, TValue>> pairs)
    {
        var map = (IDictionary)collection;
        map.Clear();
        pairs.ForEach(pair => map[pair.Key] = pair.Value);
    }

    private static void RefillStrings(object collection, List<KeyValuePair<TKey, TValue>> pairs)
    {
        var map = (StringDictionary)collection;
        map.Clear();
        pairs.ForEach(pair => map[$"{pair.Key}"] = pair.Value as string);
    }

    private static IEnumerable<KeyValuePair<TKey, TValue>> NamedValues(object collection)
    {
        var map = (NameValueCollection)collection;
        for (var index = 0; index < map.Count; index++)
        {
            yield return new((TKey)(object)map.GetKey(index)!, (TValue)(object)map.GetValues(index)!);
        }
    }

    private static void RefillNamedValues(object collection, List<KeyValuePair<TKey, TValue>> pairs)
    {
        var map = (NameValueCollection)collection;
        map.Clear();
        foreach (var (name, values) in pairs)
        {
            Array.ForEach(values as string?[] ?? [null], value => map.Add(name as string, value));
        }
    }
}
