using System.Collections;
using System.Collections.Concurrent;
using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using Granary.Orleans.Due;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Encodes indexed values as text whose UTF-8 bytes sort as the values do. It is a stored format.</summary>
/// <remarks>
/// A value has one part, or one for each item of a tuple. A part starts with a letter for its kind. The <see cref="Separator"/> and the
/// <see cref="Terminator"/> occur in no part, and sort before all that does.
/// </remarks>
internal static class IndexValues
{
    public const char Separator = ' ';
    public const char Terminator = '!';
    public const int MaxTextBytes = 1024;

    /// <summary>A tuple's item that is null. It sorts before the other kinds.</summary>
    public const string Null = "0";

    public const string Supported =
        "An index takes strings, numbers, dates, times, Guids, enums, Booleans, byte arrays, grain IDs, types with one such property, " +
        "and tuples of those";

    // It precedes the hexadecimal code of each character up to itself.
    private const char Escape = '"';

    // The exponents of all numbers are within this distance of zero.
    private const int ExponentOffset = 500;

    private static readonly Type[] PlainTypes =
    [
        typeof(string), typeof(decimal), typeof(Guid), typeof(DateTime), typeof(DateTimeOffset), typeof(DateOnly), typeof(TimeOnly),
        typeof(TimeSpan), typeof(GrainId), typeof(byte[]), typeof(ReadOnlyMemory<byte>),
    ];

    private static readonly ConcurrentDictionary<Type, PropertyInfo?> IdProperties = new();

    /// <summary>Returns the values of a selector's result, without null or a tuple that starts with it.</summary>
    public static IEnumerable<object> Flatten(object? selected)
    {
        if (selected is IEnumerable many and not (string or byte[]))
        {
            return many.Cast<object>().Where(IsIndexed);
        }

        return IsIndexed(selected) ? [selected!] : [];

        static bool IsIndexed(object? value) => Unwrap(value is ITuple { Length: > 0 } tuple ? tuple[0] : value) is not null;
    }

    /// <summary>Whether a selector's result of this type may be a value, or a collection of values.</summary>
    public static bool MayTake(Type type) =>
        PartTypesOf(type).All(static part => part == typeof(object) || part.IsAbstract || IsPlain(part) || IdPropertyOf(part) is not null);

    /// <summary>Returns the numbers by name for each part of a selector's result; none for a part that is not an enum.</summary>
    public static Dictionary<string, string>[] EnumsOf(Type type)
    {
        return [.. PartTypesOf(type).Select(static part => NumbersOf(Nullable.GetUnderlyingType(part) ?? part))];

        static Dictionary<string, string> NumbersOf(Type part) =>
            part.IsEnum ? Enum.GetNames(part).ToDictionary(static name => name, name => $"{Enum.Parse(part, name):D}") : [];
    }

    private static IEnumerable<Type> PartTypesOf(Type type)
    {
        var collection = type.GetInterfaces().Append(type)
            .FirstOrDefault(static one => one.IsConstructedGenericType && one.GetGenericTypeDefinition() == typeof(IEnumerable<>));
        if (collection is null && type.IsAssignableTo(typeof(IEnumerable)))
        {
            return [];
        }

        var value = collection is null || IsPlain(type) ? type : collection.GenericTypeArguments[0];
        return ItemsOf(Nullable.GetUnderlyingType(value) ?? value);

        static IEnumerable<Type> ItemsOf(Type value) =>
            value.IsAssignableTo(typeof(ITuple)) && value.IsGenericType ? value.GenericTypeArguments.SelectMany(ItemsOf) : [value];
    }

    /// <exception cref="ArgumentException">The value has another type, or is too long.</exception>
    public static string Encode(object value) => Encode(value, ignoreCase: false);

    /// <inheritdoc cref="Encode(object)"/>
    public static string Encode(object value, bool ignoreCase) =>
        (value is ITuple ? string.Join(Separator, PartsOf(value, ignoreCase)) : PartOf(value, ignoreCase)) + Terminator;

    /// <summary>Encodes each part. The encodings of all strings with a prefix start with that of the prefix.</summary>
    /// <exception cref="ArgumentException">A part has another type, or is too long.</exception>
    public static string[] PartsOf(object? value, bool ignoreCase) => value is ITuple tuple
        ? [.. Enumerable.Range(0, tuple.Length).SelectMany(i => PartsOf(tuple[i], ignoreCase))]
        : [PartOf(value, ignoreCase)];

    /// <summary>Returns the letter of each part.</summary>
    public static string KindsOf(string encoded) => string.Concat(encoded.Split(Separator).Select(static part => part[0]));

    /// <summary>Whether a part is null. As in SQL, such values are not equal for a unique index.</summary>
    public static bool HasNull(string encoded) => encoded.Contains($"{Separator}{Null}", StringComparison.Ordinal);

    public static string DescribeKind(char kind) => kind switch
    {
        's' => "strings",
        'b' => "Booleans",
        'g' => "Guids",
        'd' => "dates",
        't' => "times",
        'x' => "byte arrays",
        'i' => "grain IDs",
        _ => "numbers or enums",
    };

    /// <summary>Returns a value as text for a person.</summary>
    public static string Describe(object? value) => Unwrap(value) switch
    {
        ITuple tuple => $"({string.Join(", ", Enumerable.Range(0, tuple.Length).Select(i => Describe(tuple[i])))})",
        byte[] bytes => Convert.ToHexStringLower(bytes),
        ReadOnlyMemory<byte> bytes => Convert.ToHexStringLower(bytes.Span),
        var other => Convert.ToString(other, CultureInfo.InvariantCulture) ?? "",
    };

    private static string PartOf(object? value, bool ignoreCase) => Unwrap(value) switch
    {
        null => Null,

        // Through both cases, because a letter can have two lowercase forms.
        (string or char) and var text => Text('s', ignoreCase ? $"{text}".ToUpperInvariant().ToLowerInvariant() : $"{text}"),
        bool flag => flag ? "b1" : "b0",
        Guid id => $"g{id:N}",
        GrainId grain => Text('i', grain.ToString()),
        byte[] bytes => Hexadecimal(bytes),
        ReadOnlyMemory<byte> bytes => Hexadecimal(bytes.Span),
        DateTime time => Date(time.Kind == DateTimeKind.Local ? time.ToUniversalTime() : time),
        DateTimeOffset time => Date(time.UtcDateTime),
        DateOnly day => Date(day.ToDateTime(TimeOnly.MinValue)),
        TimeSpan time => $"t{Number(time.Ticks)}",
        TimeOnly time => $"t{Number(time.Ticks)}",
        Enum member => Number(Convert.ToDecimal(member, CultureInfo.InvariantCulture)),
        IConvertible number when number.GetTypeCode() is >= TypeCode.SByte and <= TypeCode.Decimal => Number(number),
        var other => throw new ArgumentException($"{Supported}, but not {other.GetType()}."),
    };

    private static bool IsPlain(Type type)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        return type.IsEnum || Type.GetTypeCode(type) is >= TypeCode.Boolean and <= TypeCode.Double || PlainTypes.Contains(type);
    }

    // A typed ID stands for its only property.
    private static object? Unwrap(object? value) =>
        value is null or IConvertible or ITuple || IdPropertyOf(value.GetType()) is not { } property ? value : property.GetValue(value);

    private static PropertyInfo? IdPropertyOf(Type type) => IdProperties.GetOrAdd(Nullable.GetUnderlyingType(type) ?? type, static type =>
    {
        const BindingFlags Public = BindingFlags.Public | BindingFlags.Instance;
        var isCandidate = !IsPlain(type) && !type.IsAssignableTo(typeof(IEnumerable)) && type.GetFields(Public) is [];
        return isCandidate && type.GetProperties(Public) is [var only] && only.GetIndexParameters() is [] && IsPlain(only.PropertyType)
            ? only
            : null;
    });

    private static string Text(char kind, string text)
    {
        RequireLength(Encoding.UTF8.GetByteCount(text), "string may have 1024 bytes as UTF-8");

        // An unpaired surrogate becomes the replacement character, as in the stored state.
        var encoded = new StringBuilder(text.Length + 1).Append(kind);
        Span<char> units = stackalloc char[2];
        foreach (var rune in text.EnumerateRunes())
        {
            encoded.Append(rune.Value > Escape ? units[..rune.EncodeToUtf16(units)] : $"{Escape}{rune.Value:x2}");
        }

        return encoded.ToString();
    }

    private static string Hexadecimal(ReadOnlySpan<byte> bytes)
    {
        RequireLength(bytes.Length, "array may have 1024 bytes");
        return $"x{Convert.ToHexStringLower(bytes)}";
    }

    private static void RequireLength(int bytes, string limit)
    {
        if (bytes > MaxTextBytes)
        {
            throw new ArgumentException($"An indexed {limit}, but this one has {bytes}.");
        }
    }

    private static string Date(DateTime time) => TimeText.Of(time);

    // All numeric types share one order: by sign, then by decimal exponent, and then by digits. Those of a negative number are inverted.
    private static string Number(IConvertible number)
    {
        var text = number.ToString(CultureInfo.InvariantCulture);
        if (text is "-Infinity" or "Infinity" or "NaN")
        {
            return text == "-Infinity" ? "na" : text == "Infinity" ? "ne" : "nf";
        }

        var mantissa = text.AsSpan().TrimStart('-');
        var exponent = 0;
        if (mantissa.IndexOf('E') is >= 0 and var power)
        {
            exponent = int.Parse(mantissa[(power + 1)..], CultureInfo.InvariantCulture);
            mantissa = mantissa[..power];
        }

        var point = mantissa.IndexOf('.');
        var digits = point < 0 ? mantissa : string.Concat(mantissa[..point], mantissa[(point + 1)..]);
        var significant = digits.TrimStart('0');
        if (significant.IsEmpty)
        {
            return "nc";
        }

        // With the offset, each exponent has three digits.
        exponent += (point < 0 ? mantissa.Length : point) - (digits.Length - significant.Length);
        var magnitude = string.Create(CultureInfo.InvariantCulture, $"{exponent + ExponentOffset}{significant.TrimEnd('0')}");
        return text[0] == '-' ? $"nb{string.Concat(magnitude.Select(static digit => (char)('9' - digit + '0')))}~" : $"nd{magnitude}";
    }
}
