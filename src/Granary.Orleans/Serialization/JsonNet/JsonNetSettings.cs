using System.Collections;
using System.Collections.Concurrent;
using System.ComponentModel;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.Serialization;
using Granary.Orleans.Serialization.Objects;
using Granary.Streams.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Newtonsoft.Json;
using Newtonsoft.Json.Linq;
using Newtonsoft.Json.Serialization;
using Orleans.Serialization;

namespace Granary.Orleans.Serialization.JsonNet;

/// <summary>What Orleans and the application have configured for Json.NET: converters, a binder, and perhaps a resolver.</summary>
internal sealed class JsonNetSettings
{
    private readonly ConcurrentDictionary<Type, bool> _hasConverter = new();
    private readonly JsonSerializerSettings _settings;
    private readonly JsonConverter[] _converters;

    public JsonNetSettings(IServiceProvider services)
    {
        _settings = services.GetRequiredService<IOptions<OrleansJsonSerializerOptions>>().Value.JsonSerializerSettings;
        var serializer = JsonSerializer.CreateDefault(_settings);
        _converters = [.. serializer.Converters];
        Binder = serializer.SerializationBinder;
        HasOwnBinder = ((Binder as RenamedAssemblyBinder)?.Inner ?? Binder).GetType() != typeof(OrleansJsonSerializationBinder);
        IsIndented = serializer.Formatting == Formatting.Indented;
        HasOwnTimeFormat = serializer.DateFormatString != new JsonSerializer().DateFormatString
            || serializer.DateFormatHandling != DateFormatHandling.IsoDateFormat
            || serializer.DateTimeZoneHandling != DateTimeZoneHandling.RoundtripKind;
    }

    public bool HasOwnBinder { get; }

    /// <summary>With its own resolver, an application decides what is stored, so Json.NET writes and reads its whole states.</summary>
    public bool HasOwnResolver => _settings.ContractResolver is not null;

    public bool IsIndented { get; }

    public bool HasOwnTimeFormat { get; }

    public ISerializationBinder Binder { get; }

    /// <summary>Json.NET's own view of each type.</summary>
    public VisibleContracts Contracts { get; } = new();

    public static bool IsToken(Type type) => type.IsAssignableTo(typeof(JToken));

    /// <summary>Returns a serializer for one value.</summary>
    public JsonSerializer CreateSerializer() => JsonSerializer.CreateDefault(_settings);

    /// <summary>Whether the application, Orleans or Json.NET's attributes have chosen how a member of the type is stored.</summary>
    public bool HasConverter(Type type) =>
        HasOwnResolver || _hasConverter.GetOrAdd(type, static (type, self) => self.FindConverter(type), this);

    /// <summary>Whether Json.NET stores the type as one string or number, such as through its TypeConverter.</summary>
    public bool IsText(Type type) => Contracts.ResolveContract(type) is JsonPrimitiveContract && !IsOnlyParsed(type);

    /// <summary>Whether Json.NET stores something else than the type's members or items.</summary>
    public bool HasOwnForm(Type type)
    {
        var contract = Contracts.ResolveContract(type);
        var isPair = type.IsConstructedGenericType && type.GetGenericTypeDefinition() == typeof(KeyValuePair<,>);
        return contract is JsonISerializableContract or JsonDynamicContract or JsonLinqContract
            || (contract.InternalConverter is not null && !isPair)
            || contract is JsonContainerContract { ItemConverter: not null };
    }

    /// <summary>Returns a field that a class has added below the GetObjectData that stores it, or null.</summary>
    public string? FindUnknownField(Type type)
    {
        if (type.IsAbstract || Contracts.ResolveContract(type) is not JsonISerializableContract { InternalConverter: null })
        {
            return null;
        }

        var added = TypeFields.Of(type, type.GetInterfaceMap(typeof(ISerializable)).TargetMethods[0].DeclaringType);
        return added.Where(IsData).Select(TypeFields.SourceName).FirstOrDefault();

        static bool IsData(FieldInfo field) =>
            !TypeOrigin.IsFramework(field.DeclaringType!) && !TypeFields.IsOfEvent(field) && !TypeFields.IsExcluded(field)
            && (TypeFields.OwnerOf(field) is { } property ? !TypeFields.IsExcluded(property) : field.IsPublic || !TypeFields.IsLock(field));
    }

    public bool IsCollection(Type type) =>
        type.IsAssignableTo(typeof(IEnumerable)) && Contracts.ResolveContract(type) is JsonArrayContract or JsonDictionaryContract;

    public string NameOf(Type type)
    {
        Binder.BindToName(type, out var assembly, out var name);
        return assembly is null ? name! : $"{name}, {assembly}";
    }

    /// <summary>Returns null if the binder does not know the name, or does not allow its type.</summary>
    public Type? Bind(string name)
    {
        var (depth, comma) = (0, 0);
        for (; comma < name.Length && (depth > 0 || name[comma] != ','); comma++)
        {
            depth += name[comma] switch { '[' => 1, ']' => -1, _ => 0 };
        }

        try
        {
            return Binder.BindToType(comma < name.Length ? name[(comma + 1)..].Trim() : null, name[..comma].Trim());
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            return null;
        }
    }

    // A TypeConverter that does not override ConvertTo calls ToString, which may return only the name of the type.
    private static bool IsOnlyParsed(Type type)
    {
        var own = type.GetMethod(nameof(ToString), []);
        if (own is null || TypeOrigin.IsFramework(type) || type.IsAssignableTo(typeof(IFormattable)))
        {
            return false;
        }

        var methods = TypeDescriptor.GetConverter(type).GetType().GetMethods().Where(static one => one.Name == "ConvertTo");
        return (TypeOrigin.IsFramework(own.DeclaringType!) || own.IsDefined(typeof(CompilerGeneratedAttribute)))
            && methods.All(static one => one.DeclaringType == typeof(TypeConverter));
    }

    private bool FindConverter(Type type)
    {
        return IsToken(type)
            || Array.Exists(_converters, converter => converter.CanConvert(type))
            || (Nullable.GetUnderlyingType(type) is null && type.IsDefined(typeof(JsonConverterAttribute), inherit: true))
            || Array.Exists(type.GetInterfaces(), static one => one.IsDefined(typeof(JsonConverterAttribute), inherit: true));
    }
}
