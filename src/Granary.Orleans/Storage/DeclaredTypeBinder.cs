using System.Collections.Concurrent;
using Granary.Streams.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;
using Orleans.Serialization;
using Orleans.Serialization.TypeSystem;

namespace Granary.Orleans.Storage;

/// <summary>Resolves the type names in one class of state: those that Orleans allows, and those that the class declares.</summary>
/// <remarks>A type that only the stored text names is never created unless Orleans allows it.</remarks>
internal sealed class DeclaredTypeBinder : ISerializationBinder
{
    // A generic class can declare ever deeper constructions of itself.
    private const int MaxDepth = 32;

    private readonly ConcurrentDictionary<(string? Assembly, string Name), Type> _bound = new();
    private readonly ConcurrentDictionary<Type, bool> _isWritable = new();
    private readonly Lazy<HashSet<Type>> _declared;
    private readonly ISerializationBinder _orleans;
    private readonly IServiceProvider _services;

    public DeclaredTypeBinder(Type state, JsonSerializerSettings settings, IServiceProvider services)
    {
        _orleans = settings.SerializationBinder!;
        _services = services;
        _declared = new(() => DeclaredBy(state, settings.ContractResolver ?? new DefaultContractResolver()));
    }

    public Type BindToType(string? assemblyName, string typeName) =>
        _bound.GetOrAdd((assemblyName, typeName), static (name, self) => self.Resolve(name.Assembly, name.Name), this);

    public void BindToName(Type serializedType, out string? assemblyName, out string? typeName) =>
        _orleans.BindToName(serializedType, out assemblyName, out typeName);

    /// <summary>Whether a state that names the type is known to be readable.</summary>
    public bool IsWritable(Type type) => _isWritable.GetOrAdd(type, static (type, self) => self.IsAllowed(type), this);

    public void MarkWritable(Type type) => _isWritable[type] = true;

    private static HashSet<Type> DeclaredBy(Type state, IContractResolver contracts)
    {
        HashSet<Type> declared = [state];
        List<Type> level = [state];
        for (var depth = 0; depth < MaxDepth; depth++)
        {
            level = [.. level.SelectMany(type => PartsOf(contracts.ResolveContract(type))).OfType<Type>().Where(declared.Add)];
        }

        return declared;
    }

    private static IEnumerable<Type?> PartsOf(JsonContract contract) => contract switch
    {
        _ when Nullable.GetUnderlyingType(contract.UnderlyingType) is { } value => [value],
        JsonObjectContract one => one.Properties.Where(static member => !member.Ignored).Select(static member => member.PropertyType),
        JsonArrayContract list => [list.CollectionItemType],
        JsonDictionaryContract map => [map.DictionaryKeyType, map.DictionaryValueType],
        _ => [],
    };

    private Type Resolve(string? assemblyName, string typeName)
    {
        try
        {
            return _orleans.BindToType(assemblyName, typeName);
        }
        catch (JsonSerializationException)
        {
            var name = string.IsNullOrWhiteSpace(assemblyName) ? typeName : $"{typeName},{assemblyName}";
            var types = _services.GetRequiredService<TypeResolver>();
            if (types.TryResolveType(RenamedAssemblyBinder.Rename(name), out var type) && IsAllowed(type))
            {
                return type;
            }

            throw;
        }
    }

    // A member of an interface type may have any allowed collection of the declared items.
    private bool IsAllowed(Type type) => IsAllowedByOrleans(type)
        || (_declared.Value.Contains(type) && !IsForbidden(type))
        || (type.IsArray && IsAllowed(type.GetElementType()!))
        || (type.GenericTypeArguments is [_, ..] items && IsAllowedByOrleans(type.GetGenericTypeDefinition()) && items.All(IsAllowed));

    private bool IsAllowedByOrleans(Type type)
    {
        try
        {
            return _orleans.BindToType(assemblyName: null, RuntimeTypeNameFormatter.Format(type)) == type;
        }
        catch (JsonSerializationException)
        {
            return false;
        }
    }

    private bool IsForbidden(Type type)
    {
        var assembly = type.Assembly.GetName().Name!;
        return _services.GetServices<ITypeFilter>().Any(filter => filter.IsTypeAllowed(type) == false)
            || _services.GetServices<ITypeNameFilter>().Any(filter => filter.IsTypeNameAllowed(type.FullName!, assembly) == false)
            || type.GenericTypeArguments.Any(IsForbidden)
            || (type.IsArray && IsForbidden(type.GetElementType()!));
    }
}
