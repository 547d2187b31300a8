using System.Collections;
using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Collections.Specialized;
using System.Dynamic;
using System.Reflection;

namespace Granary.Orleans.Serialization.Collections;

/// <summary>Finds the codec for a collection of .NET, or for one of its interfaces.</summary>
internal static class CollectionCodecs
{
    private static readonly Dictionary<Type, Type> Implementations = new()
    {
        [typeof(IEnumerable<>)] = typeof(List<>),
        [typeof(ICollection<>)] = typeof(List<>),
        [typeof(IList<>)] = typeof(List<>),
        [typeof(IReadOnlyCollection<>)] = typeof(List<>),
        [typeof(IReadOnlyList<>)] = typeof(List<>),
        [typeof(ISet<>)] = typeof(HashSet<>),
        [typeof(IReadOnlySet<>)] = typeof(HashSet<>),
        [typeof(IDictionary<,>)] = typeof(Dictionary<,>),
        [typeof(IReadOnlyDictionary<,>)] = typeof(Dictionary<,>),
        [typeof(IImmutableList<>)] = typeof(ImmutableList<>),
        [typeof(IImmutableSet<>)] = typeof(ImmutableHashSet<>),
        [typeof(IImmutableQueue<>)] = typeof(ImmutableQueue<>),
        [typeof(IImmutableStack<>)] = typeof(ImmutableStack<>),
        [typeof(IImmutableDictionary<,>)] = typeof(ImmutableDictionary<,>),
        [typeof(ILookup<,>)] = typeof(Lookup<,>),
    };

    private static readonly Dictionary<Type, Type[]> ItemsOfUntyped = new()
    {
        [typeof(ArrayList)] = [typeof(object)],
        [typeof(Queue)] = [typeof(object)],
        [typeof(Stack)] = [typeof(object)],
        [typeof(BitArray)] = [typeof(bool)],
        [typeof(StringCollection)] = [typeof(string)],
        [typeof(Hashtable)] = [typeof(object), typeof(object)],
        [typeof(SortedList)] = [typeof(object), typeof(object)],
        [typeof(OrderedDictionary)] = [typeof(object), typeof(object)],
        [typeof(ListDictionary)] = [typeof(object), typeof(object)],
        [typeof(HybridDictionary)] = [typeof(object), typeof(object)],
        [typeof(StringDictionary)] = [typeof(string), typeof(string)],
        [typeof(ExpandoObject)] = [typeof(string), typeof(object)],
        [typeof(NameValueCollection)] = [typeof(string), typeof(string[])],
    };

    /// <summary>Returns null for any other type.</summary>
    public static CollectionCodec? Find(Type declared, TypeCodecs codecs)
    {
        if (declared.IsArray)
        {
            var method = declared.IsSZArray ? nameof(FindSequence) : nameof(CreateGrid);
            return Call(method, [declared.IsSZArray ? declared.GetElementType()! : Grids.RowOf(declared)], declared, declared, codecs);
        }

        var definition = declared.IsConstructedGenericType ? declared.GetGenericTypeDefinition() : declared;
        var items = ItemsOfUntyped.GetValueOrDefault(declared) ?? declared.GenericTypeArguments;
        if (!TypeOrigin.IsFramework(declared) || items.Length is not (1 or 2))
        {
            return null;
        }

        var type = Implementations.GetValueOrDefault(definition)?.MakeGenericType(items) ?? declared;
        return Call(items.Length == 1 ? nameof(FindSequence) : nameof(FindMap), items, declared, type, codecs);
    }

    /// <summary>Returns the type as which a private collection is stored, such as an iterator or that of a collection expression.</summary>
    public static Type StandInFor(Type type)
    {
        for (var level = type; level is not null; level = level.BaseType)
        {
            if (Is(level, typeof(FrozenSet<>)) || Is(level, typeof(FrozenDictionary<,>)))
            {
                return level;
            }
        }

        return InterfaceOf(type, typeof(ILookup<,>)) ?? ItemsInterfaceOf(type);
    }

    /// <summary>Returns the interface through which Json.NET lists the items of a collection.</summary>
    public static Type ItemsInterfaceOf(Type type)
    {
        var found = InterfaceOf(type, typeof(IDictionary<,>)) ?? InterfaceOf(type, typeof(IReadOnlyDictionary<,>));
        return found ?? InterfaceOf(type, typeof(IEnumerable<>)) ?? typeof(IEnumerable<object>);
    }

    private static Type? InterfaceOf(Type type, Type definition) => Array.Find([type, .. type.GetInterfaces()], one => Is(one, definition));

    private static bool Is(Type type, Type definition) => type.IsConstructedGenericType && type.GetGenericTypeDefinition() == definition;

    private static CollectionCodec? Call(string method, Type[] items, Type declared, Type type, TypeCodecs codecs)
    {
        if (Array.Exists(items, static item => item.IsByRefLike || item.IsPointer || item.IsFunctionPointer))
        {
            return null;
        }

        var generic = typeof(CollectionCodecs).GetMethod(method, BindingFlags.NonPublic | BindingFlags.Static)!;
        return (CollectionCodec?)generic.MakeGenericMethod(items).Invoke(null, [declared, type, codecs]);
    }

    private static SequenceCodec<T>? FindSequence<T>(Type declared, Type type, TypeCodecs codecs) =>
        SequenceKinds<T>.Find(type) is { } kind ? new SequenceCodec<T>(declared, type, kind, codecs) : null;

    private static SequenceCodec<TRow> CreateGrid<TRow>(Type declared, Type type, TypeCodecs codecs) =>
        new(declared, type, Grids.KindOf<TRow>(type), codecs);

    private static CollectionCodec? FindMap<TKey, TValue>(Type declared, Type type, TypeCodecs codecs)
        where TKey : notnull => MapKinds<TKey, TValue>.Find(declared, type, codecs);
}
