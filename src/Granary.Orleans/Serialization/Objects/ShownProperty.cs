using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;
using Granary.Orleans.Serialization.Collections;
using Granary.Orleans.Serialization.JsonNet;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>A member that Json.NET sees, and that is no stored field. An earlier release may have stored data only there.</summary>
/// <remarks>It is written if Json.NET needs it to restore a field, or if it is all that is stored of an excluded one.</remarks>
internal sealed class ShownProperty(ObjectDescription owner, VisibleMember visible)
    : StoredMember(owner, visible.Name, visible.Type, visible)
{
    public const string IgnoreRemedy =
        "Add [Newtonsoft.Json.JsonProperty] to store it, or [Newtonsoft.Json.JsonIgnore] to leave it out and drop its stored values.";

    private readonly bool _isIgnored = TypeFields.IsExcluded(visible.Member);

    // Whether this process has read data of the member that a write would drop, although the application may need it.
    private volatile bool _hasStoredData;

    /// <summary>Null for an excluded field.</summary>
    public PropertyInfo? Property { get; } = visible.Member as PropertyInfo;

    /// <summary>The excluded field that an earlier release has stored under this name, or null.</summary>
    public FieldInfo? Excluded { get; init; }

    /// <summary>Whether it is only read, because an attribute that Json.NET does not know excludes it.</summary>
    public bool IsExcluded => _isIgnored || Excluded is not null;

    public bool IsSettable => Excluded is not null || Property?.CanWrite == true;

    /// <summary>The hidden fields that it might show.</summary>
    public StoredField[] Candidates => field ??= [.. Owner.Fields.Where(one => one.Visible is null && MayShow(one))];

    /// <summary>Whether Json.NET adds items to the collection that it returns.</summary>
    public bool MayBeFilled =>
        !IsSettable && Owner.HasHiddenFields && Codec is CollectionCodec { IsMutable: true, IsReadOnlyInterface: false };

    private bool IsAlwaysNeeded =>
        (IsSettable && !Owner.IsPlain) || Owner.CreatorParameters.Contains(Name, StringComparer.OrdinalIgnoreCase);

    /// <summary>Records the value that a text has for it.</summary>
    public void OnRead(object? value)
    {
        var isMeant = !TypeFields.HasSystemIgnore(Visible!.Member) || Excluded?.IsDefined(typeof(NonSerializedAttribute)) == true;
        if (!isMeant && IsSettable && IsData(value))
        {
            _hasStoredData = true;
        }
    }

    public override void Write(StateWriter writer, object instance)
    {
        if (_hasStoredData && IsData(Excluded is null ? Property!.GetValue(instance) : Excluded.GetValue(instance)))
        {
            var name = $"{TypeOrigin.ShortName(Owner.Type)}.{Visible!.Member.Name}";
            throw writer.Refusal($"Stored states have data in {name}, which System.Text.Json's [JsonIgnore] would drop. {IgnoreRemedy}");
        }

        if (IsExcluded || Property is not { CanRead: true } || (!IsAlwaysNeeded && Candidates is [] && !MayBeFilled))
        {
            return;
        }

        if (Visible!.ShouldWrite?.Invoke(instance) == false || Codec.Problem is not null || !TryGet(instance, out var value))
        {
            return;
        }

        var isNeeded = IsAlwaysNeeded || IsOfField(instance, value) || (MayBeFilled && IsKept(instance, value));
        var isOmitted = value is null && Owner.Creator is not null && JsonNetContract.FailsOnDefault(Codec);
        if (isNeeded && !isOmitted)
        {
            // Only a read shows whether the setter or the constructor accepts it.
            writer.IsCertain &= !Owner.HasExcludedFields;
            writer.Json.WritePropertyName(EncodedName);
            writer.Write(value, Codec);
        }
    }

    public void Set(object instance, object? value)
    {
        if (Excluded is not null)
        {
            Excluded.SetValue(instance, value);
        }
        else
        {
            Property!.SetValue(instance, value, BindingFlags.DoNotWrapExceptions, binder: null, index: null, culture: null);
        }
    }

    /// <summary>Whether the getter returns the same object again, and not a copy.</summary>
    public bool IsKept(object instance, object? value) =>
        value is not null && GetterProbe.TryGet(Property!, instance, out var again) && again == value;

    private static bool IsData(object? value) => value switch
    {
        null => false,
        IEnumerable items => items.Cast<object>().Any(),
        ValueType => !value.Equals(RuntimeHelpers.GetUninitializedObject(value.GetType())),
        _ => true,
    };

    // The failure of a getter counts only if its value is all that is stored of a field.
    private bool TryGet(object instance, out object? value)
    {
        if (!IsAlwaysNeeded || !Owner.HasExcludedFields)
        {
            return GetterProbe.TryGet(Property!, instance, out value);
        }

        value = Property!.GetValue(instance, BindingFlags.DoNotWrapExceptions, binder: null, index: null, culture: null);
        return true;
    }

    private bool IsOfField(object instance, object? value) =>
        Array.Exists(Candidates, one => GetterProbe.AreSame(one.Get(instance), value));

    private bool MayShow(StoredField field)
    {
        if (Property is not { CanRead: true } || field.Info is null)
        {
            return false;
        }

        var hasSameItems = Codec is CollectionCodec shown && field.Codec is CollectionCodec held
            && shown.ItemType.IsAssignableFrom(held.ItemType);
        return hasSameItems || Type.IsAssignableFrom(field.Type) || Nullable.GetUnderlyingType(field.Type) == Type;
    }
}
