using System.Reflection;
using System.Runtime.CompilerServices;
using Granary.Orleans.Serialization.JsonNet;
using Granary.Orleans.Serialization.Values;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>A field that is stored. It has the name of its property if that returns it.</summary>
internal class StoredField(ObjectDescription owner, string name, Type type, FieldInfo? info, VisibleMember? visible)
    : StoredMember(owner, name, type, visible)
{
    private readonly object? _default = type.IsValueType && Nullable.GetUnderlyingType(type) is null && !type.IsByRefLike
        ? RuntimeHelpers.GetUninitializedObject(type)
        : null;

    private bool? _omitsDefault;

    public FieldInfo? Info => info;

    /// <summary>Its class and its name in the source code.</summary>
    public string Label => $"{TypeOrigin.ShortName(Owner.Type)}.{(info is null ? Name : TypeFields.SourceName(info))}";

    /// <summary>Whether the application can change it. Otherwise an error names the member that contains it.</summary>
    public bool IsOfApplication { get; } = info is not null && !TypeOrigin.IsFramework(info.DeclaringType!);

    /// <summary>The number in Orleans' attribute on it or on its property, or null.</summary>
    public uint? Id { get; init; }

    /// <summary>The property whose name it has, if the getter is not the compiler's; otherwise null.</summary>
    public PropertyInfo? Getter { get; init; }

    /// <summary>Its name where that getter returns another value.</summary>
    public string OwnName { get; init; } = name;

    /// <summary>Whether 0.2.0-alpha.0.1561 passes over it.</summary>
    public bool IsHidden { get; init; }

    /// <summary>Why it cannot be stored although its type can, with the remedy.</summary>
    public string? Problem { get; init; }

    /// <summary>Its value in a new object.</summary>
    public object? Initial => Owner.Template is { } template ? Get(template) : null;

    /// <summary>Whether null or the default value is left out, because Json.NET would pass it to a converter that fails on it.</summary>
    public bool OmitsDefault => _omitsDefault ??=
        Visible?.RefusesNull == true || (Owner.Creator is not null && Visible is not null && JsonNetContract.FailsOnDefault(Codec));

    public bool IsDefault(object? value) => value is null || RuntimeHelpers.Equals(value, _default);

    public virtual object? Get(object instance) => info!.GetValue(instance);

    /// <summary>Sets the default value for null.</summary>
    public virtual void Set(object instance, object? value) => info!.SetValue(instance, value);

    public override void Write(StateWriter writer, object instance)
    {
        if ((IsHidden && writer.SkipsHidden) || Visible?.ShouldWrite?.Invoke(instance) == false)
        {
            return;
        }

        writer.Field = IsOfApplication ? this : writer.Field;
        if (Problem is not null)
        {
            throw writer.Refusal(Problem);
        }

        var value = Get(instance);
        if (Getter is not null && GetterProbe.TryGet(Getter, instance, out var shown) && !GetterProbe.AreSame(value, shown))
        {
            writer.Json.WritePropertyName(OwnName);
            writer.Write(value, Codec, this);
            writer.Json.WritePropertyName(EncodedName);
            writer.Write(shown, Visible?.CreateCodec is null ? Owner.Codecs.Of(Getter.PropertyType) : Codec);
            return;
        }

        if (OmitsDefault && IsDefault(value))
        {
            return;
        }

        var wasHidden = writer.IsHidden;
        writer.IsHidden |= IsHidden;
        writer.Json.WritePropertyName(EncodedName);
        writer.Write(value, Codec, this);
        writer.IsHidden = wasHidden;
    }

    /// <summary>Returns the value from which a read takes a comparer.</summary>
    public virtual object? InitialIn(object instance) => Codec is ScalarCodec or ObjectCodec ? null : Get(instance);
}
