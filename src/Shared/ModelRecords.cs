using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Granary.Orleans.Models;

// These records are a stored format. A type's key is its name in the release that has recorded it. Their dictionaries are in
// ordinal order, which a read keeps, so equal records have the same hash.

/// <summary>Each version of a service's grain classes and programs, the newest first.</summary>
internal sealed record ModelHistory(List<ClassRecord> Classes, List<ProgramRecord> Programs);

/// <summary>The grain types that one release of a program has had in one silo.</summary>
internal sealed record ProgramRecord(string Name, string[] GrainTypes)
{
    public string Hash() => ModelJson.HashOf(JsonSerializer.SerializeToUtf8Bytes(this, ModelJson.Default.ProgramRecord));
}

/// <summary>One version of a grain class.</summary>
/// <param name="GrainType">The type in the IDs of its grains.</param>
/// <param name="Class">The key of the class.</param>
/// <param name="Interfaces">The application's grain interfaces that it implements.</param>
/// <param name="Namespaces">The patterns of its implicit subscriptions.</param>
/// <param name="States">Those that it declares.</param>
/// <param name="Types">All that its states contain, by their keys.</param>
/// <param name="Items">The keys of the types that it handles, by the names that Orleans writes.</param>
/// <param name="ItemTypes">All that those contain, as Orleans' serializer sees them.</param>
internal sealed record ClassRecord(
    string GrainType, string Class, string[] Interfaces, string[] Namespaces, StateRecord[] States,
    Dictionary<string, TypeRecord> Types, Dictionary<string, string> Items, Dictionary<string, TypeRecord> ItemTypes)
{
    /// <summary>One of <see cref="KeyKinds"/>; null for a string. A grain's ID has a number or a Guid in hexadecimal form.</summary>
    public string? KeyKind { get; init; }

    public bool HasReminders { get; init; }

    /// <summary>Whether it can have states that it does not declare.</summary>
    public bool HasStateFactory { get; init; }

    public string Hash() => ModelJson.HashOf(JsonSerializer.SerializeToUtf8Bytes(this, ModelJson.Default.ClassRecord));

    public StateRecord? Find(StateRecord state) => Array.Find(States, one => one.Storage == state.Storage && one.Name == state.Name);
}

/// <param name="Storage">The name of its storage in its keys.</param>
/// <param name="Name">Its name in that storage.</param>
internal sealed record StateRecord(string Storage, string Name)
{
    /// <summary>For a generic grain, with object as each argument; null if a constraint forbids that.</summary>
    public string? Type { get; init; }

    /// <summary>The application's base classes and interfaces of its content, and that type itself.</summary>
    public string[]? Bases { get; init; }

    /// <summary>The number of its last upgrade.</summary>
    public int Version { get; init; }

    /// <summary>Whether the default serializer stores it, so that its type is described.</summary>
    public bool IsDescribed { get; init; }

    /// <summary>Whether its storage is not Granary's.</summary>
    public bool IsElsewhere { get; init; }
}

/// <param name="Kind">One of <see cref="TypeKinds"/>.</param>
internal sealed record TypeRecord(string Kind)
{
    /// <summary>The name in a <c>$type</c>, if that is not its key.</summary>
    public string? StoredName { get; set; }

    public string? Alias { get; init; }

    public bool IsAbstract { get; init; }

    public bool IsStruct { get; init; }

    /// <summary>Whether its subtypes are the cases of a union.</summary>
    public bool IsUnion { get; init; }

    public MemberRecord[]? Members { get; init; }

    public string[]? Subtypes { get; init; }

    /// <summary>The type of a collection's items or values, or the one that is nullable or converted.</summary>
    public string? Item { get; init; }

    public string? Key { get; init; }

    /// <summary>The numbers of an enum, by their names.</summary>
    public Dictionary<string, decimal>? Values { get; init; }

    public IEnumerable<string> Parts() =>
        new[] { Item, Key }.OfType<string>().Concat(Subtypes ?? []).Concat((Members ?? []).Select(static one => one.Type));
}

/// <param name="Name">Its name by the source code and its attributes.</param>
/// <param name="Type">The key of its type.</param>
internal sealed record MemberRecord(string Name, string Type)
{
    /// <summary>Its name in the stored data, if that differs.</summary>
    public string? StoredName { get; set; }

    public uint? Id { get; init; }

    /// <summary>Whether it has no valid value unless the text has one.</summary>
    public bool IsRequired { get; init; }

    /// <summary>Whether it is a property that takes a stored value, and keeps that in other members.</summary>
    public bool IsSetter { get; init; }

    /// <summary>The names of the items of the tuples in its type, which are stored by position.</summary>
    public string?[]? TupleNames { get; init; }

    public string NameInData() => StoredName ?? Name;
}

/// <summary>Either kind may have an extension after a plus sign.</summary>
internal static class KeyKinds
{
    public const string Integer = "integer";
    public const string Guid = "guid";
}

internal static class TypeKinds
{
    /// <summary>A type of .NET or Orleans whose form is fixed.</summary>
    public const string Value = "value";
    public const string Enum = "enum";
    public const string Nullable = "nullable";

    /// <summary>Any collection whose text has its items in order, also a set.</summary>
    public const string List = "list";
    public const string Stack = "stack";
    public const string Map = "map";
    public const string Object = "object";
    public const string Reference = "reference";

    /// <summary>The application decides its form.</summary>
    public const string Converted = "converted";
}

[JsonSourceGenerationOptions(
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(ModelHistory))]
internal sealed partial class ModelJson : JsonSerializerContext
{
    public static string HashOf(byte[] json) => Convert.ToHexStringLower(SHA256.HashData(json), 0, 16);
}
