using System.Collections;
using System.Collections.Specialized;
using System.Globalization;
using System.Net;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Orleans.Runtime;

namespace Granary.Orleans.Tests.Storage.Graphs;

/// <summary>Describes a graph field by field, with types, comparers and shared objects. It uses no code of the serializer.</summary>
/// <param name="isExact">False leaves out what Json.NET does not keep: the classes of collections, and which of them are shared.</param>
internal sealed class GraphText(bool isExact)
{
    private const BindingFlags Instance = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    private readonly Dictionary<object, int> _numbers = new(ReferenceEqualityComparer.Instance);
    private readonly StringBuilder _text = new();

    public static string Of(object? graph, bool isExact = true)
    {
        var text = new GraphText(isExact);
        text.Add(graph);
        return text._text.ToString();
    }

    /// <summary>Leaves out the events, and the fields of a collection of .NET that is a base class.</summary>
    public static IEnumerable<FieldInfo> FieldsOf(Type? type)
    {
        if (type is null || (IsOfDotNet(type) && type.IsAssignableTo(typeof(IEnumerable))))
        {
            return [];
        }

        var own = type.GetFields(Instance | BindingFlags.DeclaredOnly);
        return FieldsOf(type.BaseType).Concat(own.Where(static field => !field.FieldType.IsAssignableTo(typeof(Delegate))));
    }

    private static bool IsOfDotNet(Type type) =>
        type.Assembly != typeof(GraphText).Assembly || type.IsArray || type.IsDefined(typeof(CompilerGeneratedAttribute));

    private static bool NameHas(Type type, params string[] words) =>
        !type.IsArray && Array.Exists(words, word => type.Name.Contains(word, StringComparison.Ordinal));

    private static object? Property(object owner, string name) => owner.GetType().GetProperty(name, Instance)?.GetValue(owner);

    private string? Scalar(object value) => value switch
    {
        string text => string.Concat(text.Select(static one => one is < ' ' or > '~' ? $"\\u{(int)one:X4}" : $"{one}")),
        char one => $"{(int)one}",
        DateTime time => $"{time.Ticks} {time.Kind}",
        DateTimeOffset time => $"{time.Ticks} {time.Offset}",
        TimeOnly time => $"{time.Ticks}",
        decimal number when !isExact => number.ToString("G29", CultureInfo.InvariantCulture),
        byte[] { Length: > 0 } bytes when value.GetType() == typeof(byte[]) => Convert.ToHexString(bytes),
        ReadOnlyMemory<byte> bytes => Convert.ToHexString(bytes.Span),
        Uri uri => uri.OriginalString,
        JsonElement element => element.ValueKind == JsonValueKind.Undefined ? "undefined" : element.GetRawText(),
        JsonNode node => node.ToJsonString(),
        GrainReference grain => $"{grain.GrainId} {grain.InterfaceType}",
        IPAddress or GrainId or StreamId or bool or Lock => $"{value}",
        IFormattable formattable when value.GetType().IsEnum || IsOfDotNet(value.GetType()) =>
            formattable.ToString(null, CultureInfo.InvariantCulture),
        _ => null,
    };

    private void Add(object? value)
    {
        if (value is null)
        {
            _text.Append("null");
            return;
        }

        var type = value.GetType();
        if (Scalar(value) is { } scalar)
        {
            _text.Append(CultureInfo.InvariantCulture, $"{(value is JsonNode or IPAddress ? "" : type.Name)}({scalar})");
            return;
        }

        var items = ItemsOf(value);
        var isOfDotNet = items is not null && IsOfDotNet(type);

        // The class of a collection expression is the compiler's, or an empty array, and reads back as a list.
        var isList = type.IsDefined(typeof(CompilerGeneratedAttribute)) || type.Name == "List`1" || value is Array { Length: 0 };
        var isPrivate = NameHas(type, "Frozen", "Lookup", "Grouping");
        var isEmpty = value is Array { Length: 0 } || (isList && !items!.Any());
        var isValue = isOfDotNet && (!isExact || isPrivate || NameHas(type, "Immutable", "ReadOnly") || (isList && isEmpty));
        var identity = type.IsDefined(typeof(CompilerGeneratedAttribute)) ? new object() : value;
        var isCopied = isValue && !(isExact && isList && !isEmpty);
        if (!type.IsValueType && !isCopied && !_numbers.TryAdd(identity, _numbers.Count))
        {
            _text.Append(CultureInfo.InvariantCulture, $"#{_numbers[value]}");
            return;
        }

        _text.Append(isOfDotNet && (isList || isPrivate || !isExact) ? "items" : type.Name).Append('{');
        foreach (var field in isOfDotNet ? [] : FieldsOf(type))
        {
            _text.Append(field.Name).Append('=');
            Add(field.GetValue(value));
            _text.Append(' ');
        }

        if (items is not null)
        {
            AddItems(value, items);
        }

        _text.Append('}');
    }

    // Null for an object, and for a collection class that has its items in its fields.
    private static IEnumerable<object?>? ItemsOf(object value)
    {
        var type = value.GetType();
        if (type.Name is "ImmutableArray`1" && (bool)Property(value, "IsDefault")!)
        {
            return ["default"];
        }

        return value switch
        {
            NameValueCollection map => map.AllKeys.Select(key => (object)(key, map.GetValues(key))),
            Array { Rank: > 1 } grid => grid.Cast<object?>().Prepend((grid.GetLength(0), grid.GetLength(1))),
            _ when type.Name is "PriorityQueue`2" => ((IEnumerable)Property(value, "UnorderedItems")!).Cast<object>(),
            _ when type.Name is "Memory`1" => ((IEnumerable)type.GetMethod("ToArray")!.Invoke(value, [])!).Cast<object>(),
            IEnumerable group when type.Name is "Grouping`2" => group.Cast<object?>().Prepend(Property(value, "Key")),
            IEnumerable items when IsOfDotNet(type) || value is ICollection => items.Cast<object>(),
            _ => null,
        };
    }

    private void AddItems(object collection, IEnumerable<object?> items)
    {
        var name = collection.GetType().Name;
        var inner = Property(collection, name == "ReadOnlySet`1" ? "Set" : "Dictionary") ?? collection;
        if ((Property(inner, "Comparer") ?? Property(inner, "KeyComparer")) is { } comparer)
        {
            _text.Append(comparer.GetType().Name).Append(':');
        }

        var isUnordered = name is "ImmutableHashSet`1" or "ImmutableDictionary`2" or "ConcurrentDictionary`2" or "Hashtable"
            || NameHas(collection.GetType(), "Frozen");
        foreach (var item in isUnordered ? items.OrderBy(SortKey, StringComparer.Ordinal) : items)
        {
            Add(item);
            _text.Append(',');
        }

        static string SortKey(object? item) => Of(item is null || item is Shapes.Key ? item : Property(item, "Key") ?? item);
    }
}
