using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Collections.Specialized;
using System.Dynamic;
using System.Net;
using System.Numerics;
using System.Text.Json;
using System.Text.Json.Nodes;
using Orleans.Runtime;
using Orleans.Streams;
using static Granary.Orleans.Tests.Storage.Graphs.Shapes;

namespace Granary.Orleans.Tests.Storage.Graphs;

/// <summary>The types of the generated states.</summary>
internal static class GraphTypes
{
    public static readonly Type[] Keys =
    [
        typeof(string), typeof(int), typeof(long), typeof(Guid), typeof(Color), typeof(Rights), typeof(decimal), typeof(DateTime),
        typeof(DateOnly), typeof(bool), typeof(char), typeof(double), typeof(TimeSpan), typeof(Key), typeof(Code), typeof((int, string)),
        typeof(GrainId),
    ];

    private static readonly Type[] Values =
    [
        .. Keys, typeof(byte), typeof(sbyte), typeof(short), typeof(ushort), typeof(uint), typeof(ulong), typeof(float), typeof(Half),
        typeof(Int128), typeof(BigInteger), typeof(Complex), typeof(Vector3), typeof(DateTimeOffset), typeof(TimeOnly), typeof(Uri),
        typeof(Version), typeof(IPAddress), typeof(byte[]), typeof(ReadOnlyMemory<byte>), typeof(int?), typeof(Color?), typeof(Dot?),
        typeof(JsonElement), typeof(JsonElement?), typeof(JsonNode), typeof(object), typeof(Tuple<int, string>), typeof(Range),
        typeof(KeyValuePair<string, int>), typeof(Figure), typeof(IFigure), typeof(Pet), typeof(Cents), typeof(Scaled), typeof(Node),
        typeof(Linked), typeof(Twins), typeof(ICounterGrain), typeof(StreamId), typeof(StreamSequenceToken), typeof(int[,]),
        typeof(string[,,]), typeof(ArrayList), typeof(Hashtable), typeof(BitArray), typeof(ExpandoObject), typeof(NameValueCollection),
    ];

    private static readonly Type[] Lists =
    [
        typeof(List<>), typeof(IList<>), typeof(ICollection<>), typeof(IEnumerable<>), typeof(IReadOnlyList<>), typeof(LinkedList<>),
        typeof(IReadOnlyCollection<>), typeof(Queue<>), typeof(Stack<>), typeof(Collection<>), typeof(ReadOnlyCollection<>),
        typeof(ObservableCollection<>), typeof(ConcurrentQueue<>), typeof(ConcurrentStack<>), typeof(ConcurrentBag<>),
        typeof(ImmutableArray<>), typeof(ImmutableList<>), typeof(IImmutableList<>), typeof(ImmutableQueue<>), typeof(ImmutableStack<>),
        typeof(ArraySegment<>), typeof(Memory<>),
    ];

    private static readonly Type[] Sets =
    [
        typeof(HashSet<>), typeof(ISet<>), typeof(IReadOnlySet<>), typeof(ReadOnlySet<>), typeof(ImmutableHashSet<>), typeof(FrozenSet<>),
        typeof(SortedSet<>), typeof(ImmutableSortedSet<>),
    ];

    private static readonly Type[] Maps =
    [
        typeof(Dictionary<,>), typeof(IDictionary<,>), typeof(IReadOnlyDictionary<,>), typeof(ReadOnlyDictionary<,>),
        typeof(ConcurrentDictionary<,>), typeof(OrderedDictionary<,>), typeof(ImmutableDictionary<,>), typeof(IImmutableDictionary<,>),
        typeof(FrozenDictionary<,>), typeof(ILookup<,>), typeof(SortedDictionary<,>), typeof(SortedList<,>),
        typeof(ImmutableSortedDictionary<,>), typeof(PriorityQueue<,>),
    ];

    /// <summary>Returns each value, collection and holder once, and then random combinations of them.</summary>
    public static List<Type> Choose(Random random, int combinations)
    {
        Type[] containers = [.. Lists, .. Sets, .. Maps, .. Holders.All];
        List<Type> types = [.. Values.Select(static value => typeof(Holders.Settable<>).MakeGenericType(value))];
        types.AddRange(containers.Select(container => Combine(random, container, Pick(random, Values))));
        types.AddRange(Keys.Select(static key => typeof(Dictionary<,>).MakeGenericType(key, typeof(int))));
        for (var count = 0; count < combinations; count++)
        {
            var type = Pick(random, Values);
            for (var level = random.Next(1, 4); level > 0; level--)
            {
                type = random.Next(12) == 0 ? type.MakeArrayType() : Combine(random, Pick(random, containers), type);
            }

            types.Add(Combine(random, Pick(random, Holders.All), type));
        }

        return [.. types.Distinct()];
    }

    private static Type Pick(Random random, Type[] types) => types[random.Next(types.Length)];

    private static Type Combine(Random random, Type container, Type item)
    {
        var isSorted = container.Name.Contains("Sorted", StringComparison.Ordinal) || container == typeof(PriorityQueue<,>);
        var key = random.Next(3) == 0 ? typeof(string) : Pick(random, isSorted ? [typeof(int), typeof(Guid), typeof((int, int))] : Keys);
        if (Sets.Contains(container))
        {
            return container.MakeGenericType(key);
        }

        if (container == typeof(PriorityQueue<,>))
        {
            return container.MakeGenericType(item, key);
        }

        return Maps.Contains(container) ? container.MakeGenericType(key, item) : container.MakeGenericType(item);
    }
}
