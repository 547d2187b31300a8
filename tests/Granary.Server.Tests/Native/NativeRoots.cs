using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using System.Xml.Linq;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Dashboard;
using Orleans.Serialization.Activators;
using Orleans.Serialization.Cloning;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Configuration;
using Orleans.Serialization.Invocation;
using Orleans.Serialization.Serializers;

namespace Granary.Server.Tests.Native;

/// <summary>
/// Finds the generic types that Orleans instantiates at run time, which the native compiler cannot see. It has a running silo create the
/// codec and the copier of everything that can be sent, and inspects the resulting objects.
/// </summary>
internal sealed class NativeRoots
{
    private const BindingFlags Instance = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    // The server's assemblies, excluding those of the tests in this process.
    private static readonly HashSet<Assembly> Parts =
        [.. typeof(GranaryHost).Assembly.GetCustomAttributes<ApplicationPartAttribute>().Select(static part => Assembly.Load(part.AssemblyName))];

    // The container's wrappers for these services are no longer reachable from a codec once it is constructed.
    private static readonly Type[] Injected = [typeof(IFieldCodec<>), typeof(IDeepCopier<>), typeof(IValueSerializer<>), typeof(IActivator<>)];

    private static readonly Type[] Collections =
    [
        typeof(List<>), typeof(HashSet<>), typeof(Dictionary<,>), typeof(ImmutableArray<>), typeof(ImmutableHashSet<>), typeof(ImmutableDictionary<,>), typeof(FrozenSet<>),
        typeof(FrozenDictionary<,>),
    ];

    private readonly IServiceProvider _services;
    private readonly HashSet<object> _seen = new(ReferenceEqualityComparer.Instance);
    private readonly HashSet<Type> _sent = [];

    // The types that are instantiated or inspected by reflection.
    private readonly HashSet<Type> _roots = [];

    private NativeRoots(IServiceProvider services) => _services = services;

    /// <summary>The text of Roots.xml.</summary>
    /// <param name="services">The services of a server with the Orleans dashboard.</param>
    public static string Of(IServiceProvider services)
    {
        var roots = new NativeRoots(services);
        roots.AddMessages();
        roots.AddDashboardAnswers();
        return roots.Text();
    }

    private void AddMessages()
    {
        var manifest = _services.GetRequiredService<IOptions<TypeManifestOptions>>().Value;
#pragma warning disable IL2026, CS0618 // The lists are only read.
        Type[] makers = [.. manifest.Serializers, .. manifest.FieldCodecs, .. manifest.Copiers, .. manifest.Converters, .. manifest.Activators];
#pragma warning restore IL2026, CS0618
        var types = makers.Where(IsOfServer).SelectMany(static maker => maker.GetInterfaces()).SelectMany(static face => face.GenericTypeArguments);
        foreach (var type in types)
        {
            Send(type);
            if (type is { ContainsGenericParameters: true, IsGenericType: true })
            {
                SendOpen(type.GetGenericTypeDefinition());
            }
        }
    }

    /// <summary>A generic type may be sent as an object or through an interface, so that no field refers to it.</summary>
    private void SendOpen(Type open)
    {
        var parameters = open.GetGenericArguments();
        if (parameters.Any(static parameter => parameter.IsValueType))
        {
            // Orleans reads the interfaces of every codec. The compiler keeps the types in them only if their parameters may be reference
            // types.
            _roots.Add(open);
        }
        else if (parameters.All(static parameter => parameter.GetGenericParameterConstraints().Length == 0))
        {
            Send(open.MakeGenericType([.. parameters.Select(static _ => typeof(string))]));
        }

        // Subscriptions to streams are kept in memory storage, whose generic grain methods are called with bytes.
        if (open == typeof(GrainState<>) || open.Name.Contains("IMemoryStorageGrain", StringComparison.Ordinal))
        {
            Send(open.MakeGenericType(typeof(ReadOnlyMemory<byte>)));
        }
    }

    private void Send(Type type)
    {
        if (type.ContainsGenericParameters || !_sent.Add(type))
        {
            return;
        }

        // Orleans copies a struct bitwise unless it finds a field that needs a deep copy, so it must be able to see all fields.
        if (type is { IsValueType: true, IsEnum: false } && !type.FullName!.StartsWith("System.", StringComparison.Ordinal))
        {
            _roots.Add(type);
        }

        var codecs = _services.GetRequiredService<CodecProvider>();
        Look(codecs.TryGetCodec(type));
        Look(codecs.TryGetDeepCopier(type));

        // The component types may be sent on their own, or as objects.
        foreach (var piece in Chunks(type).Concat(Companions(type)))
        {
            Send(piece);
        }
    }

    private void AddDashboardAnswers()
    {
        var options = new JsonSerializerOptions { IncludeFields = true, TypeInfoResolver = new DefaultJsonTypeInfoResolver() };
        options.MakeReadOnly();
        var client = typeof(DashboardOptions).Assembly.GetTypes().Single(static type => type.Name == "IDashboardClient");
        var written = new HashSet<Type>();

        // The dashboard returns its version in an anonymous type.
        foreach (var anonymous in client.Assembly.GetTypes().Where(static type => type.Name.Contains("AnonymousType", StringComparison.Ordinal) && type.GetProperty("version") is not null))
        {
            Write(anonymous.MakeGenericType(typeof(string)));
        }

        foreach (var method in client.GetMethods())
        {
            // Task<Immutable<T>>
            Write(method.ReturnType.GenericTypeArguments[0].GenericTypeArguments[0]);
        }

        void Write(Type type)
        {
            if (!written.Add(type))
            {
                return;
            }

            var info = options.GetTypeInfo(type);
            if (info.Kind == JsonTypeInfoKind.Object && Nullable.GetUnderlyingType(type) is null)
            {
                _roots.Add(type);
            }

            if (info.Converter.GetType().IsGenericType)
            {
                _roots.Add(info.Converter.GetType());
            }

            foreach (var inner in info.Properties.Select(static property => property.PropertyType).Concat([info.KeyType, info.ElementType, Nullable.GetUnderlyingType(type)]).OfType<Type>())
            {
                Write(inner);
            }
        }
    }

    /// <summary>Records a codec, a copier or an activator, and those that it references.</summary>
    private void Look(object? made)
    {
        if (made is null || !IsMaker(made.GetType()) || !_seen.Add(made))
        {
            return;
        }

        if (made.GetType().IsGenericType)
        {
            // Orleans already declares the others to the compiler.
            _roots.Add(made.GetType());
        }

        foreach (var service in made.GetType().GetConstructors().SelectMany(static constructor => constructor.GetParameters()).Select(static parameter => parameter.ParameterType))
        {
            Inject(service);
        }

        for (var type = made.GetType(); type is not null; type = type.BaseType)
        {
            foreach (var field in type.GetFields(Instance))
            {
                if (field.GetValue(made) is { } held)
                {
                    Inject(field.FieldType);
                    Look(held);
                }
            }
        }
    }

    /// <summary>Records the container's wrapper for a service, if it has one.</summary>
    private void Inject(Type service)
    {
        if (service.IsGenericType && Injected.Contains(service.GetGenericTypeDefinition()))
        {
            _roots.Add(_services.GetRequiredService(service).GetType());
            Send(service.GenericTypeArguments[0]);
        }
    }

    private string Text()
    {
        // Instantiations that differ only in reference types share their code, so one represents all.
        var types = _roots.OrderBy(Name, StringComparer.Ordinal).DistinctBy(Shape).ToList();
        var assemblies =
            from assembly in Parts.Union(types.Select(static type => type.Assembly))
            orderby assembly.GetName().Name
            select new XElement(
                "Assembly",
                new XAttribute("Name", assembly.GetName().Name!),
                from type in types where type.Assembly == assembly select new XElement("Type", new XAttribute("Name", Name(type)), new XAttribute("Dynamic", "Required All")));
        var comment = new XComment(" Written by NativeRootsTests: see README.md beside this file. ");
        return new XDocument(comment, new XElement("Directives", new XElement("Application", assemblies))) + "\n";
    }

    private static bool IsOfServer(Type type) => Parts.Contains(type.Assembly);

    /// <summary>A call's response type, and the collections that may implement an interface.</summary>
    private static IEnumerable<Type> Companions(Type type)
    {
        if (type.IsAssignableTo(typeof(IInvokable)) && type.BaseType?.GenericTypeArguments is [var answer])
        {
            return [typeof(Response<>).MakeGenericType(answer)];
        }

        return !type.IsInterface ? [] : Collections
            .Where(collection => collection.GetGenericArguments().Length == type.GenericTypeArguments.Length)
            .Select(collection => collection.MakeGenericType(type.GenericTypeArguments))
            .Concat(type.GenericTypeArguments.Select(static element => element.MakeArrayType()))
            .Where(type.IsAssignableFrom);
    }

    private static bool IsMaker(Type type) => type != typeof(CodecProvider) && type.GetInterfaces().Any(static face =>
        face == typeof(IFieldCodec) || face == typeof(IDeepCopier) || face == typeof(IBaseCodec) || face == typeof(IValueSerializer) || face == typeof(IBaseCopier)
        || (face.IsGenericType && face.GetGenericTypeDefinition() == typeof(IActivator<>)));

    /// <summary>A type and all the types in its name.</summary>
    private static IEnumerable<Type> Chunks(Type type) => [type, .. (type.HasElementType ? [type.GetElementType()!] : type.GenericTypeArguments).SelectMany(Chunks)];

    private static string Shape(Type type) =>
        type.IsConstructedGenericType ? $"{type.GetGenericTypeDefinition()}<{string.Join(',', type.GenericTypeArguments.Select(static part => part.IsValueType ? Shape(part) : "class"))}>"
        : type.ToString();

    // The runtime's format, but without versions, which change with each build.
    private static string Name(Type type) =>
        type.IsArray ? $"{Name(type.GetElementType()!)}[]"
        : type.IsConstructedGenericType
            ? $"{type.GetGenericTypeDefinition().FullName}[{string.Join(',', type.GenericTypeArguments.Select(static part => $"[{Name(part)},{part.Assembly.GetName().Name}]"))}]"
        : type.FullName!;
}
