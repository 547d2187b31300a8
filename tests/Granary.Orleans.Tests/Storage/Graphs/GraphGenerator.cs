using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.Collections.Specialized;
using System.Dynamic;
using System.Net;
using System.Numerics;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Orleans;
using Orleans.Providers.Streams.Common;
using Orleans.Runtime;
using Orleans.Streams;
using static Granary.Orleans.Tests.Storage.Graphs.Shapes;

namespace Granary.Orleans.Tests.Storage.Graphs;

/// <summary>Creates one random graph. It sets fields directly, and uses some objects again, which gives cycles too.</summary>
internal sealed class GraphGenerator(Random random, IGrainFactory grains)
{
    private const int MaxObjects = 40;

    private static readonly string[] Texts =
    [
        "", "tea", "Tea", " a ", "$type", "$id", "$ref", "$values", "$value", "\"quoted\" \\ \n\t\0", "Grüße 茶 🙂", "half \uD83D", "\\uD83D",
        "2024-02-29T12:00:00Z", "12", "null", "NaN",
    ];

    private static readonly string[] Documents =
        ["null", "1.50", "\"text\"", "[1,[true]]", """{"paid":true,"at":{}}""", """{"$type":"invoice","$ref":"x"}"""];

    private static readonly Type[] Untyped =
    [
        typeof(string), typeof(int), typeof(long), typeof(double), typeof(float), typeof(decimal), typeof(bool), typeof(Guid),
        typeof(DateTime),
        typeof(TimeSpan), typeof(byte[]), typeof(List<string>), typeof(Dictionary<string, object>), typeof(object[]), typeof(Circle),
        typeof(JsonElement), typeof(Uri), typeof(GrainId), typeof(ICounterGrain),
    ];

    private readonly List<object> _created = [];
    private int _budget = MaxObjects;

    public object? Create(Type type, bool mayBeNull = true)
    {
        var isExhausted = _budget <= 0 && !type.IsValueType && type != typeof(string);
        if (mayBeNull && (!type.IsValueType || Nullable.GetUnderlyingType(type) is not null) && (isExhausted || random.Next(10) == 0))
        {
            return null;
        }

        type = Nullable.GetUnderlyingType(type) ?? type;
        if (mayBeNull && random.Next(4) == 0 && type != typeof(object) && _created.FindAll(type.IsInstanceOfType) is [_, ..] earlier)
        {
            return Pick(earlier);
        }

        return CreateValue(type) ?? CreateUntypedCollection(type) ?? CreateCollection(type) ?? CreateObject(type);
    }

    private T Pick<T>(IReadOnlyList<T> options) => options[random.Next(options.Count)];

    private long Number() => Pick([0, 1, -1, long.MaxValue, long.MinValue, random.Next(1000), random.NextInt64()]);

    private double Fraction() => Pick([0, -0.0, 1, 0.1, 1e20, 5e-324, double.NaN, double.NegativeInfinity, random.NextDouble()]);

    private DateTime Time() => new(random.NextInt64(new DateTime(1990, 1, 1).Ticks, new DateTime(2100, 1, 1).Ticks));

    private T Remember<T>(T value)
        where T : notnull
    {
        _created.Add(value);
        return value;
    }

    private object? CreateValue(Type type) => type switch
    {
        _ when type == typeof(Code) => new Code(random.Next()),
        _ when type.IsEnum => Enum.ToObject(type, Pick([0, 1, 5, -1, long.MinValue])),
        _ when type == typeof(string) => Pick(Texts),
        _ when type == typeof(bool) => random.Next(2) == 0,
        _ when type == typeof(char) => Pick(['a', '$', '"', '\0', '茶']),
        _ when type == typeof(byte) => (byte)Number(),
        _ when type == typeof(sbyte) => (sbyte)Number(),
        _ when type == typeof(short) => (short)Number(),
        _ when type == typeof(ushort) => (ushort)Number(),
        _ when type == typeof(int) => (int)Number(),
        _ when type == typeof(uint) => (uint)Number(),
        _ when type == typeof(long) => Number(),
        _ when type == typeof(ulong) => (ulong)Number(),
        _ when type == typeof(Int128) => (Int128)Number() * Number(),
        _ when type == typeof(BigInteger) => BigInteger.Pow(Number(), 3),
        _ when type == typeof(double) => Fraction(),
        _ when type == typeof(float) => (float)Fraction(),
        _ when type == typeof(Half) => (Half)random.NextDouble(),
        _ when type == typeof(decimal) => Pick([0m, 12m, 12.50m, -0.001m, decimal.MaxValue, 1.0000000000000000000000000001m]),
        _ when type == typeof(Guid) => new Guid(random.Next(), 1, 2, new byte[8]),
        _ when type == typeof(DateTime) => Pick([default, DateTime.MaxValue, DateTime.SpecifyKind(Time(), (DateTimeKind)random.Next(3))]),
        _ when type == typeof(DateTimeOffset) => new DateTimeOffset(Time(), TimeSpan.FromMinutes(random.Next(-600, 600))),
        _ when type == typeof(DateOnly) => DateOnly.FromDateTime(Time()),
        _ when type == typeof(TimeOnly) => Pick([default, TimeOnly.FromDateTime(Time())]),
        _ when type == typeof(TimeSpan) => new TimeSpan(Number()),
        _ when type == typeof(Uri) => new Uri(Pick(["https://example.com/a%20b?c", "../relative"]), UriKind.RelativeOrAbsolute),
        _ when type == typeof(Version) => new Version(random.Next(9), 2, 3),
        _ when type == typeof(IPAddress) => Pick([IPAddress.Loopback, IPAddress.IPv6Loopback]),
        _ when type == typeof(byte[]) => BitConverter.GetBytes(Number())[..random.Next(8)],
        _ when type == typeof(ReadOnlyMemory<byte>) => new ReadOnlyMemory<byte>(BitConverter.GetBytes(Number()), 1, 4),
        _ when type == typeof(JsonElement) => random.Next(8) == 0 ? default : JsonElement.Parse(Pick(Documents)),
        _ when type == typeof(JsonNode) => JsonNode.Parse(Pick(Documents[1..])),
        _ when type == typeof(GrainId) => GrainId.Create("counter", $"key{random.Next(9)}"),
        _ when type == typeof(StreamId) => StreamId.Create("orders", $"key{random.Next(9)}"),
        _ when type == typeof(StreamSequenceToken) => new EventSequenceTokenV2(Number(), random.Next(9)),
        _ when type == typeof(ICounterGrain) => grains.GetGrain<ICounterGrain>($"key{random.Next(9)}"),
        _ when type == typeof(Key) => new Key(Pick(Texts), random.Next(9)),
        _ when type == typeof(Pet) => Pick<Pet>([default, new Cat(Pick(Texts)), new Dog(random.Next()), random.Next()]),
        _ when type == typeof(object) => Create(_budget-- > 0 ? Pick(Untyped) : typeof(int), mayBeNull: false),
        _ when type == typeof(Figure) => Create(Pick([typeof(Circle), typeof(Group)]), mayBeNull: false),
        _ when type == typeof(IFigure) => Create(Pick([typeof(Circle), typeof(Dot)]), mayBeNull: false),
        _ => null,
    };

    private object? CreateUntypedCollection(Type type)
    {
        if (type.IsArray)
        {
            int[] lengths = [.. new int[type.GetArrayRank()].Select(_ => random.Next(3))];
            var array = Array.CreateInstance(type.GetElementType()!, lengths);
            var indexes = new int[array.Rank];
            for (var cell = 0; cell < array.Length; cell++)
            {
                for (var (dimension, rest) = (0, cell); dimension < array.Rank; rest /= array.GetLength(dimension++))
                {
                    indexes[dimension] = rest % array.GetLength(dimension);
                }

                array.SetValue(Create(type.GetElementType()!), indexes);
            }

            return array.Length > 0 ? Remember(array) : array;
        }

        if (type == typeof(ExpandoObject))
        {
            var expando = new ExpandoObject();
            Items<string>().ForEach(name => expando.TryAdd(name ?? "name", Create(typeof(object))));
            return expando;
        }

        return type switch
        {
            _ when type == typeof(ArrayList) => new ArrayList(Items<object>()),
            _ when type == typeof(Hashtable) => new Hashtable { [Pick(Texts)] = Create(typeof(object)), [Pick<object>(["key", 7])] = 1 },
            _ when type == typeof(BitArray) => new BitArray([.. Items<bool>()]),
            _ when type == typeof(NameValueCollection) => new NameValueCollection { { Pick(Texts), "a" }, { Pick(Texts), "b" } },
            _ => null,
        };
    }

    private object? CreateCollection(Type type)
    {
        if (!type.IsGenericType || type.Assembly == typeof(GraphGenerator).Assembly)
        {
            return null;
        }

        var method = typeof(GraphGenerator).GetMethod(
            type.GenericTypeArguments.Length == 1 ? nameof(CreateSequence) : nameof(CreateMap),
            BindingFlags.Instance | BindingFlags.NonPublic)!;
        return method.MakeGenericMethod(type.GenericTypeArguments)
            .Invoke(this, BindingFlags.DoNotWrapExceptions, binder: null, [type.Name.Split('`')[0]], culture: null);
    }

    private List<T> Items<T>(bool mayBeNull = true)
    {
        var count = _budget-- > 0 ? random.Next(4) : 0;
        return [.. Enumerable.Range(0, count).Select(_ => (T)Create(typeof(T), mayBeNull)!)];
    }

    private TComparer? Comparer<TKey, TComparer>()
        where TComparer : class
    {
        object?[] ofText =
            [null, null, StringComparer.Ordinal, StringComparer.OrdinalIgnoreCase, StringComparer.InvariantCulture, new ByLength()];
        return typeof(TKey) == typeof(string) ? (TComparer?)Pick(ofText) : null;
    }

    private object? CreateSequence<T>(string name) => name switch
    {
        "List" or "IList" => Remember(Items<T>()),
        "ICollection" => Pick<ICollection<T>>([Items<T>(), new LinkedList<T>(Items<T>())]),
        "IEnumerable" or "IReadOnlyList" or "IReadOnlyCollection" => CreateReadOnly<T>(),
        "LinkedList" => Remember(new LinkedList<T>(Items<T>())),
        "Queue" => Remember(new Queue<T>(Items<T>())),
        "Stack" => Remember(new Stack<T>(Items<T>())),
        "Collection" => new Collection<T>(Items<T>()),
        "ReadOnlyCollection" => Items<T>().AsReadOnly(),
        "ObservableCollection" => Remember(new ObservableCollection<T>(Items<T>())),
        "ConcurrentQueue" => new ConcurrentQueue<T>(Items<T>()),
        "ConcurrentStack" => new ConcurrentStack<T>(Items<T>()),
        "ConcurrentBag" => new ConcurrentBag<T>(Items<T>()),
        "ImmutableArray" => random.Next(6) == 0 ? default : Items<T>().ToImmutableArray(),
        "ImmutableList" or "IImmutableList" => Items<T>().ToImmutableList(),
        "ImmutableQueue" => ImmutableQueue.CreateRange(Items<T>()),
        "ImmutableStack" => ImmutableStack.CreateRange(Items<T>()),
        "ArraySegment" => new ArraySegment<T>([default!, .. Items<T>()]).Slice(1),
        "Memory" => new Memory<T>([.. Items<T>()]),
        "HashSet" or "ISet" or "IReadOnlySet" => Remember(new HashSet<T>(Items<T>(), Comparer<T, IEqualityComparer<T>>())),
        "ReadOnlySet" => new ReadOnlySet<T>(new HashSet<T>(Items<T>(), Comparer<T, IEqualityComparer<T>>())),
        "ImmutableHashSet" => Items<T>(mayBeNull: false).ToImmutableHashSet(Comparer<T, IEqualityComparer<T>>()),
        "FrozenSet" => Items<T>(mayBeNull: false).ToFrozenSet(Comparer<T, IEqualityComparer<T>>()),
        "SortedSet" => new SortedSet<T>(Items<T>(), Comparer<T, IComparer<T>>()),
        "ImmutableSortedSet" => Items<T>().ToImmutableSortedSet(Comparer<T, IComparer<T>>()),
        _ => null,
    };

    private IReadOnlyList<T> CreateReadOnly<T>() => random.Next(4) switch
    {
        0 => Remember(Items<T>()),
        1 => Items<T>().ToArray(),
        2 => Items<T>().ToImmutableArray(),
        _ => [.. Items<T>()],
    };

    private object? CreateMap<TKey, TValue>(string name)
        where TKey : notnull
    {
        if (name is "KeyValuePair" or "Tuple" or "ValueTuple")
        {
            return null;
        }

        if (name == "PriorityQueue")
        {
            var priorities = Items<TValue>(mayBeNull: false);
            var items = priorities.Select(one => ((TKey)Create(typeof(TKey))!, one));
            return new PriorityQueue<TKey, TValue>(items, Comparer<TValue, IComparer<TValue>>());
        }

        var comparer = Comparer<TKey, IEqualityComparer<TKey>>();
        var map = Items<TKey>(mayBeNull: false).Distinct(comparer).ToDictionary(key => key, _ => (TValue)Create(typeof(TValue))!, comparer);
        return name switch
        {
            "ReadOnlyDictionary" => map.AsReadOnly(),
            "ConcurrentDictionary" => Remember(new ConcurrentDictionary<TKey, TValue>(map, comparer)),
            "OrderedDictionary" => new OrderedDictionary<TKey, TValue>(map, comparer),
            "ImmutableDictionary" or "IImmutableDictionary" => map.ToImmutableDictionary(comparer),
            "FrozenDictionary" => map.ToFrozenDictionary(comparer),
            "ILookup" => map.Concat(map.Take(1)).ToLookup(pair => pair.Key, pair => pair.Value, comparer),
            "SortedDictionary" => new SortedDictionary<TKey, TValue>(map, (IComparer<TKey>?)comparer),
            "SortedList" => new SortedList<TKey, TValue>(map, (IComparer<TKey>?)comparer),
            "ImmutableSortedDictionary" => map.ToImmutableSortedDictionary((IComparer<TKey>?)comparer),
            _ => Remember(map),
        };
    }

    private object CreateObject(Type type)
    {
        _budget--;
        var hasConstructor = type.GetConstructor([]) is not null;
        var instance = hasConstructor ? Activator.CreateInstance(type)! : RuntimeHelpers.GetUninitializedObject(type);
        if (!type.IsValueType)
        {
            Remember(instance);
        }

        foreach (var field in GraphText.FieldsOf(type).Where(static one => one.FieldType != typeof(Lock)))
        {
            // The getters of these classes enumerate their collections.
            var isRequired = field.Name is "_items" or "_all";
            field.SetValue(instance, Create(field.FieldType, mayBeNull: !isRequired));
        }

        if (instance is IDictionary map)
        {
            Items<string>(mayBeNull: false).ForEach(key => map[key] = Create(type.GenericTypeArguments[0]));
        }
        else if (instance is IList list)
        {
            Items<bool>().ForEach(_ => list.Add(Create(type.GenericTypeArguments[0])));
        }

        return instance;
    }
}
