using System.Text.Encodings.Web;
using System.Text.Json;
using Granary.Orleans.Serialization.JsonNet;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>A member of an object's text: a <see cref="StoredField"/> or a <see cref="ShownProperty"/>.</summary>
internal abstract class StoredMember(ObjectDescription owner, string name, Type type, VisibleMember? visible)
{
    /// <summary>Its name in the text.</summary>
    public string Name => name;

    public JsonEncodedText EncodedName { get; } = JsonEncodedText.Encode(name, JavaScriptEncoder.UnsafeRelaxedJsonEscaping);

    public Type Type => type;

    /// <summary>What Json.NET knows of it; null if Json.NET does not see it.</summary>
    public VisibleMember? Visible => visible;

    public TypeCodec Codec => field ??= visible?.CreateCodec?.Invoke(type) ?? owner.Codecs.Of(type);

    protected ObjectDescription Owner => owner;

    /// <summary>Writes its name and value, unless it is left out.</summary>
    public abstract void Write(StateWriter writer, object instance);
}
