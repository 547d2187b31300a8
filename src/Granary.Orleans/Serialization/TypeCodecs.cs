using System.Collections;
using System.Collections.Concurrent;
using System.Data;
using System.Net.Mail;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using Granary.Orleans.Serialization.Collections;
using Granary.Orleans.Serialization.JsonNet;
using Granary.Orleans.Serialization.Objects;
using Granary.Orleans.Serialization.Values;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;

namespace Granary.Orleans.Serialization;

/// <summary>Decides how each type is stored. A codec finds those of its parts on first use, so types may refer to each other.</summary>
internal sealed class TypeCodecs(JsonNetSettings settings, IServiceProvider services)
{
    private static readonly Type[] Resources =
    [
        typeof(Task), typeof(ValueTask), typeof(CancellationToken), typeof(Thread), typeof(WeakReference), typeof(IDisposable),
        typeof(IAsyncDisposable), typeof(TimeProvider), typeof(IServiceProvider), typeof(MemberInfo), typeof(Random),
        typeof(FileSystemInfo),
    ];

    private static readonly Type[] GenericResources =
        [typeof(Lazy<>), typeof(ValueTask<>), typeof(WeakReference<>), typeof(TaskCompletionSource<>), typeof(AsyncLocal<>)];

    private readonly ConcurrentDictionary<Type, TypeCodec> _declared = new();
    private readonly ConcurrentDictionary<Type, TypeCodec> _ofValues = new();

    public JsonNetSettings Settings => settings;

    /// <summary>Returns the codec for a member of a type.</summary>
    public TypeCodec Of(Type type) => _declared.GetOrAdd(type, static (type, self) => self.Create(type), this);

    /// <summary>Returns the codec for an object of a type, which may be private to .NET or to the compiler.</summary>
    public TypeCodec OfValue(Type type) => _ofValues.GetOrAdd(type, static (type, self) => self.Of(PublicTypeOf(type)), this);

    /// <summary>Whether reading a value of the type runs only code of .NET's scalars and collections.</summary>
    public bool IsBuiltIn(Type type) => type.IsEnum || JsonNetSettings.IsToken(type)
        || (TypeOrigin.IsFramework(type) && Of(type) is ScalarCodec or RawJsonCodec or CollectionCodec);

    /// <summary>Returns the codec of a type's fields if it has been made, or null.</summary>
    public ObjectCodec? FieldsOf(Type type) =>
        _declared.GetValueOrDefault(type) is var codec && codec is OwnCollectionCodec own ? own.Fields : codec as ObjectCodec;

    public bool IsService(Type type) => services.GetService<IServiceProviderIsService>()?.IsService(type) == true;

    private static Type PublicTypeOf(Type type)
    {
        if (type.IsAssignableTo(typeof(GrainReference)))
        {
            return typeof(GrainReference);
        }

        var isInternal = TypeOrigin.IsFramework(type) ? !IsPublic(type) : type.IsDefined(typeof(CompilerGeneratedAttribute));
        var isPartOfCollection = TypeOrigin.IsFramework(type) && type.IsNested && type.DeclaringType!.IsAssignableTo(typeof(IEnumerable));
        if (type.IsArray || !(isInternal || isPartOfCollection) || TypeOrigin.IsOrleans(type))
        {
            return type;
        }

        if (type.IsAssignableTo(typeof(IEnumerable)))
        {
            return CollectionCodecs.StandInFor(type);
        }

        return type.IsAssignableTo(typeof(JsonValue)) ? typeof(JsonValue) : type;

        static bool IsPublic(Type one) => (one.IsConstructedGenericType ? one.GetGenericTypeDefinition() : one).IsVisible;
    }

    private static bool IsResource(Type type)
    {
        if (type == typeof(DataTable) || type == typeof(DataSet))
        {
            return false;
        }

        var isGenericResource = type.IsConstructedGenericType && GenericResources.Contains(type.GetGenericTypeDefinition());
        var isOfFramework = TypeOrigin.IsFramework(type) && (isGenericResource || Array.Exists(Resources, type.IsAssignableTo));
        return isOfFramework || type.IsAssignableTo(typeof(Stream));
    }

    private TypeCodec Create(Type type)
    {
        if (type.IsPointer || type.IsFunctionPointer || type.IsByRef || type.IsByRefLike)
        {
            return new UnstorableCodec(type);
        }

        if (settings.HasConverter(type))
        {
            return new ConvertedCodec(type, this) { IsOfConverter = true };
        }

        if (Nullable.GetUnderlyingType(type) is { } underlying)
        {
            return new NullableCodec(type, Of(underlying));
        }

        var builtIn = ScalarCodec.Find(type, this) ?? RawJsonCodec.Find(type) ?? CollectionCodecs.Find(type, this);
        if (builtIn is not null)
        {
            return builtIn;
        }

        if (type.IsConstructedGenericType && type.GetGenericTypeDefinition() == typeof(LinkedListNode<>))
        {
            return (TypeCodec)Activator.CreateInstance(typeof(ListNodeCodec<>).MakeGenericType(type.GenericTypeArguments), this)!;
        }

        if (settings.IsText(type))
        {
            return new ConvertedCodec(type, this) { IsOfConverter = true };
        }

        if (IsResource(type) || type.IsAssignableTo(typeof(Delegate)))
        {
            return new UnstorableCodec(type);
        }

        // Reflection sees only the first item of these.
        if (type.IsDefined(typeof(InlineArrayAttribute)) || type.IsDefined(typeof(UnsafeValueTypeAttribute)))
        {
            return new UnstorableCodec(type, "is an inline array. Use an array instead.");
        }

        if (type == typeof(MailAddress))
        {
            return new UnstorableCodec(type, "has parts that are private to .NET. Store it as a string.");
        }

        if (settings.HasOwnForm(type))
        {
            return new ConvertedCodec(type, this) { UnknownField = settings.FindUnknownField(type) };
        }

        return type.IsAbstract || type == typeof(object) ? new OpenCodec(type, this) : CreateForFields(type);
    }

    private TypeCodec CreateForFields(Type type)
    {
        var description = new ObjectDescription(type, this);
        var isCollection = settings.IsCollection(type);

        // Orleans prepares its types for Json.NET, and their fields may change with each version. So may those of .NET's collections.
        var isOfOrleans = TypeOrigin.IsOrleans(type) && !description.IsPlain;
        if (isOfOrleans || (isCollection && TypeOrigin.IsFramework(type)))
        {
            return new ConvertedCodec(type, this);
        }

        return isCollection ? new OwnCollectionCodec(description, this) : new ObjectCodec(description, this);
    }
}
