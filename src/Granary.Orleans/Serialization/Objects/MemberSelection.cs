using System.Reflection;
using Granary.Orleans.Serialization.Collections;
using Granary.Orleans.Serialization.JsonNet;
using Granary.Orleans.Serialization.Values;
using Orleans;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>Decides which fields of a class are stored, and under which names. Json.NET's names and order come first.</summary>
internal sealed class MemberSelection
{
    private const string Decide = "Mark it with [JsonInclude] to store it, or with [NonSerialized] to leave it out.";

    private readonly ObjectDescription _owner;
    private readonly JsonNetContract _contract;
    private readonly Dictionary<VisibleMember, StoredMember> _visible = [];
    private readonly List<StoredField> _hidden = [];
    private readonly HashSet<string> _names;

    // The members that Json.NET sees, and that have no field of the compiler's or whose getter is not the compiler's.
    private readonly List<VisibleMember> _computed;

    public MemberSelection(ObjectDescription owner, JsonNetContract contract, FieldInfo[] fields)
    {
        _owner = owner;
        _contract = contract;
        _names = [.. contract.Members.Where(static one => !one.IsIgnored).Select(static one => one.Name)];
        var properties = contract.Members.Where(static one => one.Member is PropertyInfo);
        _computed = [.. properties.Where(one => !Array.Exists(fields, field => IsAutomatic(field, (PropertyInfo)one.Member)))];
        foreach (var field in fields.Where(static one => !TypeFields.IsOfEvent(one)))
        {
            Add(field);
        }

        var visible = contract.Members.Where(static one => !one.IsIgnored);
        Members = [.. visible.Select(one => _visible.GetValueOrDefault(one) ?? new ShownProperty(owner, one)), .. _hidden];
    }

    public List<StoredMember> Members { get; }

    public bool HasExcludedFields { get; private set; }

    private static bool IsAutomatic(FieldInfo field, PropertyInfo property) =>
        TypeFields.OwnerOf(field)?.HasSameMetadataDefinitionAs(property) == true && TypeFields.HasAutomaticGetter(property);

    // 0.2.0-alpha.0.1561 does not know the attribute, and stores the field behind such a view.
    private static bool IsHiddenFromWeb(VisibleMember? view) =>
        view is { IsIgnored: false, Member: PropertyInfo { CanWrite: false } property } && TypeFields.HasSystemIgnore(property);

    private static uint? IdOf(FieldInfo field, MemberInfo? property) =>
        (field.GetCustomAttribute<IdAttribute>() ?? property?.GetCustomAttribute<IdAttribute>())?.Id;

    private VisibleMember? Find(MemberInfo? member) =>
        member is null ? null : _contract.Members.Find(one => one.Member.HasSameMetadataDefinitionAs(member));

    private void Add(FieldInfo field)
    {
        var property = TypeFields.OwnerOf(field);
        var visible = Find(field) ?? (property is not null && TypeFields.HasAutomaticGetter(property) ? Find(property) : null);
        var stem = TypeFields.Stem(TypeFields.SourceName(field));
        var namesake = visible is null ? Find(property) ?? _computed.Find(one => TypeFields.Stem(one.Member.Name) == stem) : null;
        var isIncluded = TypeFields.IsIncluded(field) || (property is not null && TypeFields.IsIncluded(property));
        var isExcluded = TypeFields.IsExcluded(field) || (property is not null && TypeFields.IsExcluded(property));
        if (visible is { IsIgnored: false } && IdOf(field, property) is not null && TypeFields.HasSystemIgnore(visible.Member))
        {
            _visible[visible] = new StoredField(_owner, visible.Name, field.FieldType, field, visible)
            {
                Problem = $"It has both an [Id] and System.Text.Json's [JsonIgnore]. {ShownProperty.IgnoreRemedy}",
            };
        }
        else if (!isExcluded && !isIncluded && IsHiddenFromWeb(namesake) && IsLeftOut(field, namesake))
        {
            _hidden.Add(new StoredField(_owner, ClaimName(field, property), field.FieldType, field, visible: null)
            {
                Problem = $"System.Text.Json's [JsonIgnore] on {namesake!.Member.Name} would drop its stored values. {Decide}",
            });
        }
        else if (isExcluded || visible?.IsIgnored == true || (visible is null && !isIncluded && IsLeftOut(field, namesake)))
        {
            HasExcludedFields = true;

            // Json.NET does not know every attribute that excludes a member.
            if (visible is { IsIgnored: false })
            {
                _visible[visible] = new ShownProperty(_owner, visible) { Excluded = field };
            }
        }
        else if (visible is not null)
        {
            _visible[visible] = new StoredField(_owner, visible.Name, field.FieldType, field, visible)
            {
                Id = IdOf(field, property),
                Problem = (TypeOrigin.IsFramework(field.FieldType) ? ProblemOfType(field) : null) ?? (isIncluded ? null : Shadow(field)),
            };
        }
        else
        {
            AddPrivate(field, property, namesake, isIncluded || IdOf(field, property) is not null);
        }
    }

    private void AddPrivate(FieldInfo field, PropertyInfo? property, VisibleMember? namesake, bool isIncluded)
    {
        var ownName = ClaimName(field, property);
        var isFree = namesake is { IsIgnored: false } && !_visible.ContainsKey(namesake) && !TypeFields.IsExcluded(namesake.Member);
        if (isFree && namesake!.Member is PropertyInfo getter && Returns(namesake, field))
        {
            _visible[namesake] = new StoredField(_owner, namesake.Name, field.FieldType, field, namesake)
            {
                Id = IdOf(field, getter),
                Getter = getter,
                OwnName = ownName,
                Problem = TypeOrigin.IsFramework(field.FieldType) ? ProblemOfType(field) : null,
            };
            return;
        }

        // 0.2.0-alpha.0.1561 stores the members with an ID, and the fields that are named after a computed property.
        var wasStored = IdOf(field, property) is not null || namesake is { IsIgnored: false, Member: PropertyInfo { CanWrite: false } };
        _hidden.Add(new StoredField(_owner, ownName, field.FieldType, field, visible: null)
        {
            Id = IdOf(field, property),
            IsHidden = !wasStored,
            Problem = isIncluded ? null : ProblemOfType(field) ?? Doubt(field, isNew: !wasStored && namesake is null),
        });
    }

    private bool Returns(VisibleMember property, FieldInfo field) => property.CreateCodec is not null
        ? property.Type == field.FieldType
        : GetterProbe.ReturnsAlways(_owner.Type, (PropertyInfo)property.Member, field);

    // Json.NET ignores case, and must not take a field for the property that it sets.
    private string ClaimName(FieldInfo field, PropertyInfo? property)
    {
        var name = TypeFields.SourceName(field);
        if (property is not null && Find(property) is not null)
        {
            name = property.CanWrite ? $"_{name}" : field.Name;
        }
        else if (!field.IsDefined(typeof(IdAttribute)) && _contract.Members.Exists(one => one.IsSet && IsSameName(one.Name, name)))
        {
            name = $"_{name}";
        }

        for (var level = field.DeclaringType; !_names.Add(name); level = level?.BaseType)
        {
            name = $"{level?.Name}.{name}";
        }

        return name;

        static bool IsSameName(string one, string other) => one.Equals(other, StringComparison.OrdinalIgnoreCase);
    }

    // Whether the attributes of the class, or those of the field's property, exclude a private field.
    private bool IsLeftOut(FieldInfo field, VisibleMember? namesake)
    {
        if (namesake is null)
        {
            return _contract.IsOptIn && !_computed.Exists(one => !one.IsIgnored && MayReturn((PropertyInfo)one.Member));
        }

        if (namesake.CreateCodec is not null && namesake.Type != field.FieldType)
        {
            // The converter may hide the value, so it is stored only through the property.
            return namesake.Member is PropertyInfo { CanWrite: true };
        }

        if (!namesake.IsIgnored && !TypeFields.IsExcluded(namesake.Member))
        {
            return false;
        }

        // The ID asks for the field to be stored, and the attribute may only hide a view or a copy of it.
        var hasId = field.IsDefined(typeof(IdAttribute)) && !_contract.IsOptIn;
        return !hasId || (namesake.Type == field.FieldType && Returns(namesake, field));

        bool MayReturn(PropertyInfo view) => !view.CanWrite && view.PropertyType.IsAssignableFrom(field.FieldType)
            && GetterProbe.ReturnsSample(_owner.Type, view, field, seed: 3) != false;
    }

    private string? ProblemOfType(FieldInfo field)
    {
        if (field.DeclaringType == typeof(Exception))
        {
            return $"{TypeOrigin.ShortName(_owner.Type)} is an exception, which has data of the process. Store its message and its " +
                "members in a record, or give it [Serializable], GetObjectData and the serialization constructor.";
        }

        var type = field.FieldType;
        if ((type == typeof(nint) || type == typeof(nuint)) && TypeOrigin.IsFramework(field.DeclaringType!))
        {
            return $"It is a handle of the process. {UnstorableCodec.Remedy}";
        }

        var isService = !type.IsValueType && _owner.Codecs.IsService(type) && !_owner.Codecs.Settings.HasConverter(type);
        var isData = !isService || type == typeof(string) || CollectionCodecs.Find(type, _owner.Codecs) is not null;
        var remedy = TypeOrigin.IsFramework(type) ? UnstorableCodec.Remedy : Decide;
        return isData ? null : $"{TypeOrigin.ShortName(type)} is a service. {remedy}";
    }

    // Storing a private field would be wrong in these cases, and leaving it out might be too.
    private string? Doubt(FieldInfo field, bool isNew)
    {
        if (TypeOrigin.IsFramework(field.DeclaringType!) || TypeFields.IsLock(field))
        {
            return null;
        }

        if (isNew && _contract.Callbacks.OnDeserialized is not null)
        {
            return $"The class has an [OnDeserialized] method, which may compute this field. {Decide}";
        }

        var hiding = _computed.Find(one => HidesValue(one) && Shows((PropertyInfo)one.Member, one.CreateCodec is not null))
            ?? (isNew ? _computed.Find(one => HidesValue(one) && IsBackedBy(one, field) && !IsShown()) : null);
        return hiding is null ? null : $"It may hold the value of {hiding.Member.Name}, which is excluded or has a converter. {Decide}";

        bool HidesValue(VisibleMember one) => one.CreateCodec is not null || (!_contract.IsOptIn && TypeFields.IsExcluded(one.Member));

        bool Shows(PropertyInfo property, bool hasConverter) => GetterProbe.ReturnsSample(_owner.Type, property, field, seed: 3)
            ?? (property.PropertyType == field.FieldType && (hasConverter || property.CanWrite));

        // The text has the value anyway.
        bool IsShown() => _computed.Exists(one => !one.IsIgnored && !HidesValue(one) && one.Member is PropertyInfo open
            && (GetterProbe.ReturnsSample(_owner.Type, open, field, seed: 3) == true
                || (field.FieldType.IsValueType && open.CanWrite && GetterProbe.DependsOn(_owner.Type, open, field))));
    }

    // Whether a property that has no field of its own name keeps its value in a field, in any form.
    private bool IsBackedBy(VisibleMember member, FieldInfo field)
    {
        var property = (PropertyInfo)member.Member;
        List<FieldInfo> fields = [.. TypeFields.Of(_owner.Type).Where(static one => !TypeFields.IsLock(one))];
        var hasValue = property.CanRead && (property.CanWrite || (member.CreateCodec is not null && member.Type == typeof(string)));
        if (!hasValue || fields.Exists(one => TypeFields.Stem(TypeFields.SourceName(one)) == TypeFields.Stem(property.Name)))
        {
            return false;
        }

        // No sample of a dictionary has the property's key.
        return IsUsed(field) || (CollectionCodecs.Find(field.FieldType, _owner.Codecs)?.IsMap == true && !fields.Exists(IsUsed));

        bool IsUsed(FieldInfo one) => GetterProbe.DependsOn(_owner.Type, property, one);
    }

    // Json.NET stores a base class's member although an excluded property of the same name hides it.
    private string? Shadow(FieldInfo field)
    {
        for (var level = _owner.Type; level != field.DeclaringType; level = level.BaseType!)
        {
            var hiding = Array.Find(level.GetProperties(TypeFields.Declared), one => one.Name == TypeFields.SourceName(field));
            if (hiding is { CanWrite: true } && hiding.PropertyType == field.FieldType && TypeFields.IsExcluded(hiding)
                && !TypeFields.HasAutomaticGetter(hiding))
            {
                return $"It is excluded in {level.Name}, but not in {field.DeclaringType!.Name}. Mark the base class's member with " +
                    "[JsonInclude] to store it, or with [JsonIgnore] to leave it out.";
            }
        }

        return null;
    }
}
