using System.Text.Json;
using Granary.Orleans.Serialization.Objects;

namespace Granary.Orleans.Serialization;

/// <summary>Describes how the values of one type are stored, and writes and reads them. It is thread-safe.</summary>
internal abstract class TypeCodec(Type type)
{
    public Type Type => type;

    /// <summary>Whether it takes every value of a member that is declared with its type.</summary>
    public bool IsExact { get; protected init; } = type.IsSealed && !type.IsArray;

    /// <summary>Whether it reads its markers and annotations itself.</summary>
    public bool ReadsMarkers { get; protected init; }

    /// <summary>The type of a value whose text names none.</summary>
    public virtual Type DefaultType => type;

    /// <summary>Why no value of the type can be stored, with the remedy.</summary>
    public virtual string? Problem => null;

    /// <summary>The types that the values contain.</summary>
    public virtual IEnumerable<TypePart> Parts => [];

    /// <summary>Writes a value that is not null.</summary>
    public abstract void Write(StateWriter writer, object value, in Slot slot);

    /// <summary>Reads from a value's first token, or from its last marker, to its last token.</summary>
    /// <param name="json">The position in the text.</param>
    /// <param name="reader">The read.</param>
    /// <param name="header">The markers of a JSON object.</param>
    /// <param name="initial">What a constructor has put into the member. It is never modified.</param>
    public abstract object? Read(ref Utf8JsonReader json, StateReader reader, in Header header, object? initial);

    public virtual object? ReadNull(ref Utf8JsonReader json, StateReader reader) =>
        type.IsValueType ? throw new FormatException($"{type.Name} cannot be null.") : null;
}

/// <summary>A type that another contains.</summary>
/// <param name="Codec">Its codec.</param>
/// <param name="Member">The field that has it; null for an item, a key or a case of a union.</param>
/// <param name="IsRequired">False if a value of the type is never needed, so that it may have a problem.</param>
internal sealed record TypePart(TypeCodec Codec, StoredField? Member = null, bool IsRequired = true);

/// <summary>The place to which a value is written.</summary>
/// <param name="Declared">The codec of the place's type.</param>
/// <param name="IsTyped">Whether the text must name the value's type.</param>
/// <param name="Field">Null unless the place is a field.</param>
internal readonly record struct Slot(TypeCodec Declared, bool IsTyped, StoredField? Field)
{
    /// <summary>Annotations for the type's name.</summary>
    public string Annotations { get; init; } = "";

    public Slot With(string annotation) => this with { IsTyped = true, Annotations = Annotations + annotation };
}
