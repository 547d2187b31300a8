using System.Collections;
using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;

namespace Granary.TestBank.Shapes;

/// <summary>Describes an object graph without a serializer: one line for each value, with its path and its type at run time.</summary>
internal sealed class StateDescription
{
    private const int MaxTextLength = 100;
    private const BindingFlags Declared = BindingFlags.DeclaredOnly | BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    // The order of these depends on hash codes, which differ between processes.
    private static readonly string[] Unordered = ["ConcurrentDictionary`2", "ImmutableDictionary`2", "ImmutableHashSet`1", "Hashtable"];

    private readonly List<string> _lines = [];
    private readonly Dictionary<object, string> _firstPaths = new(ReferenceEqualityComparer.Instance);

    public static string Of(object? state, string name)
    {
        var description = new StateDescription();
        description.Add(name, state);
        return string.Join('\n', description._lines);
    }

    private static bool IsOwn(Type type) => type.Assembly == typeof(StateDescription).Assembly && !type.IsArray && !type.IsEnum;

    private static string NameOf(Type type)
    {
        if (type.IsArray)
        {
            return $"{NameOf(type.GetElementType()!)}[{new string(',', type.GetArrayRank() - 1)}]";
        }

        var arguments = string.Join(", ", type.GenericTypeArguments.Select(NameOf));
        return type.IsGenericType ? $"{type.Name.Split('`')[0]}<{arguments}>" : type.Name;
    }

    private static string TextOf(object value) => value switch
    {
        string { Length: > MaxTextLength } text => TextOf(Encoding.UTF8.GetBytes(text)),
        string or char => $"\"{string.Concat($"{value}".Select(Escape))}\"",
        byte[] { Length: > MaxTextLength } bytes => $"{bytes.Length} bytes with SHA-256 {Convert.ToHexString(SHA256.HashData(bytes))}",
        byte[] bytes => $"[{Convert.ToHexString(bytes)}]",
        DateTime or DateTimeOffset or DateOnly or TimeOnly => ((IFormattable)value).ToString("O", CultureInfo.InvariantCulture),
        _ => Convert.ToString(value, CultureInfo.InvariantCulture)!,
    };

    private static string Escape(char character) => character is >= ' ' and <= '~' ? $"{character}" : $"\\u{(int)character:x4}";

    private void Add(string path, object? value)
    {
        if (value is null)
        {
            _lines.Add($"{path} = null");
            return;
        }

        if (value is IAddressable grain)
        {
            _lines.Add($"{path} = a reference to {grain.GetGrainId()}");
            return;
        }

        // Only mutable collections have an identity that matters. An empty array, for example, may be shared or not.
        var type = value.GetType();
        var hasIdentity = type.IsClass && (IsOwn(type) || value is IList { IsFixedSize: false } or IDictionary { IsReadOnly: false });
        if (hasIdentity && !_firstPaths.TryAdd(value, path))
        {
            _lines.Add($"{path} = the same object as {_firstPaths[value]}");
            return;
        }

        if (value is IEnumerable collection and not (string or byte[]))
        {
            AddItems(path, collection);
        }
        else if (IsOwn(type) || value is ITuple or DictionaryEntry || type.Name == typeof(KeyValuePair<,>).Name)
        {
            AddFields(path, value);
        }
        else
        {
            _lines.Add($"{path} = {NameOf(type)} {TextOf(value)}");
        }
    }

    private void AddItems(string path, IEnumerable collection)
    {
        var type = collection.GetType();
        var items = collection.Cast<object?>().ToList();
        if (Unordered.Contains(type.Name))
        {
            items = [.. items.OrderBy(static item => Of(item, ""), StringComparer.Ordinal)];
        }

        var ignoresCase = StringComparer.OrdinalIgnoreCase.Equals(type.GetProperty("Comparer")?.GetValue(collection));
        _lines.Add($"{path} = {NameOf(type)} of {items.Count}{(ignoresCase ? ", ignoring case" : "")}");
        foreach (var (index, item) in items.Index())
        {
            Add($"{path}[{index}]", item);
        }
    }

    private void AddFields(string path, object value)
    {
        _lines.Add($"{path} = {NameOf(value.GetType())}");
        for (var level = value.GetType(); level is not null; level = level.BaseType)
        {
            foreach (var field in level.GetFields(Declared).OrderBy(static field => field.Name, StringComparer.Ordinal))
            {
                // The field of an automatic property is named <Property>k__BackingField.
                var name = field.Name.TrimStart('<').Split('>')[0];
                Add($"{path}.{name}", field.GetValue(value));
            }
        }
    }
}
