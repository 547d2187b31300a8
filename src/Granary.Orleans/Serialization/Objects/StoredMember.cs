using System.Text.Encodings.Web;
using System.Text.Json;
using Granary.Orleans.Serialization.JsonNet;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>A member of an object's text: a <see cref="StoredField"/> or a <see cref="ShownProperty"/>.</summary>
internal abstract class StoredMember(ObjectDescription owner, string name, Type type, VisibleMember? visible)
{
    /// <summary>Its name by the source code and its attributes.</summary>
    public string Name => name;

    /// <summary>Its name in the text, which is the first that it has had.</summary>
    public JsonEncodedText EncodedName { get; private set; } = Encode(name);

    public Type Type => type;

    /// <summary>What Json.NET knows of it; null if Json.NET does not see it.</summary>
    public VisibleMember? Visible => visible;

    public TypeCodec Codec => field ??= visible?.CreateCodec?.Invoke(type) ?? owner.Codecs.Of(type);

    protected ObjectDescription Owner => owner;

    /// <summary>Writes its name and value, unless it is left out.</summary>
    public abstract void Write(StateWriter writer, object instance);

    public void StoreAs(string storedName) => EncodedName = Encode(storedName);

    private static JsonEncodedText Encode(string name) => JsonEncodedText.Encode(name, JavaScriptEncoder.UnsafeRelaxedJsonEscaping);
}
