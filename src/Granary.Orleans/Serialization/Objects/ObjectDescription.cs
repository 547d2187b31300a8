using System.Reflection;
using System.Runtime.CompilerServices;
using Granary.Orleans.Serialization.Collections;
using Granary.Orleans.Serialization.JsonNet;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>What is stored of a class or a struct: its instance fields, including the inherited ones.</summary>
internal sealed class ObjectDescription
{
    private readonly ConstructorInfo? _constructor;
    private readonly Lazy<object?> _template;
    private readonly HashSet<string> _ignored;

    public ObjectDescription(Type type, TypeCodecs codecs)
    {
        Type = type;
        Codecs = codecs;
        _constructor = type.IsAbstract ? null : type.GetConstructor(TypeFields.Declared, []);
        _template = new(() => _constructor is null ? null : Create(), LazyThreadSafetyMode.PublicationOnly);

        var contract = JsonNetContract.Of(type, codecs);
        Creator = contract.Creator;
        CreatorParameters = contract.CreatorParameters;
        Callbacks = contract.Callbacks;
        _ignored = [.. contract.Members.Where(static one => one.IsIgnored).Select(static one => one.Name)];
        Inherited = FindInherited(out var lastBase);

        // A lock has no data, and is read as a new one.
        var selection = new MemberSelection(this, contract, type == typeof(Lock) ? [] : [.. TypeFields.Of(type, lastBase)]);
        Members = Inherited is null ? [.. selection.Members] : [Inherited, .. selection.Members];
        Fields = [.. Members.OfType<StoredField>()];
        HasExcludedFields = selection.HasExcludedFields;
        HasHiddenFields = Array.Exists(Fields, static field => field.Visible is null);
    }

    public Type Type { get; }

    public TypeCodecs Codecs { get; }

    /// <summary>In the order of the text.</summary>
    public StoredMember[] Members { get; }

    public StoredField[] Fields { get; }

    /// <summary>The items of a base class that is a collection of .NET, or null.</summary>
    public InheritedItems? Inherited { get; }

    /// <summary>Whether it has fields that no member which Json.NET sees is known to return.</summary>
    public bool HasHiddenFields { get; }

    public bool HasExcludedFields { get; }

    /// <summary>Whether its properties and its fields are the same.</summary>
    public bool IsPlain => !HasHiddenFields && !HasExcludedFields;

    public bool HasDefaultConstructor => _constructor is not null;

    /// <summary>The constructor with parameters that Json.NET calls, or null.</summary>
    public ConstructorInfo? Creator { get; }

    /// <summary>The names of the members that are its arguments.</summary>
    public string[] CreatorParameters { get; }

    public SerializationCallbacks Callbacks { get; }

    /// <summary>A new object that is never modified; null without a constructor that takes nothing.</summary>
    public object? Template => _template.Value;

    public IEnumerable<TypePart> Parts
    {
        get
        {
            var fields = Fields.Select(static one => new TypePart(one.Codec, one));
            var shown = Members.OfType<ShownProperty>().Select(static one => new TypePart(one.Codec, IsRequired: false));
            var isUnion = Type.IsDefined(typeof(UnionAttribute));
            var cases = Type.GetConstructors().SelectMany(static one => one.GetParameters()).Where(_ => isUnion);
            return [.. fields, .. shown, .. cases.Select(one => new TypePart(Codecs.Of(one.ParameterType)))];
        }
    }

    /// <summary>Whether a name is that of a member which Json.NET leaves out.</summary>
    public bool IsIgnored(string name) => _ignored.Contains(name);

    /// <summary>Whether a name is that of a member which the class has, and does not store.</summary>
    public bool IsExcluded(string name) => IsIgnored(name) || (HasExcludedFields && TypeFields.Of(Type).Any(field =>
        TypeFields.Stem(TypeFields.SourceName(field)) == TypeFields.Stem(name) && !Array.Exists(Fields, one => one.Info == field)));

    /// <summary>Returns a new object. Its initializers have run if it has a constructor without parameters.</summary>
    public object Create() => _constructor is null
        ? RuntimeHelpers.GetUninitializedObject(Type)
        : _constructor.Invoke(BindingFlags.DoNotWrapExceptions, binder: null, [], culture: null);

    /// <summary>Runs that constructor again.</summary>
    public void Initialize(object instance) =>
        _constructor?.Invoke(instance, BindingFlags.DoNotWrapExceptions, binder: null, [], culture: null);

    private InheritedItems? FindInherited(out Type? lastBase)
    {
        lastBase = null;
        for (var level = Type.BaseType; level is not null; level = level.BaseType)
        {
            lastBase ??= TypeOrigin.IsFramework(level) ? level : null;
            if (CollectionCodecs.Find(level, Codecs) is not null)
            {
                return new InheritedItems(this, level, lastBase!);
            }
        }

        lastBase = null;
        return null;
    }
}
